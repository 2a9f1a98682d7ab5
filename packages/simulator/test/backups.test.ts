/** Tests continuous backup on simulated clusters with a faulty bucket. `quorate simulate --backups` runs more seeds. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Archive } from '@quorate/archive';
import { containsCommand } from '@quorate/replica/internal';
import { runBackups } from '../src/backups/run.js';

for (const seed of [1, 2, 3]) {
  test(`seed ${seed}: each revision in the bucket equals the model's`, async () => {
    const { failure, lines } = await runBackups({ seed, linesMax: 100_000 });
    assert.equal(failure?.stack, undefined, `quorate simulate --backups --seed ${seed}`);
    assert.match(lines.findLast((line) => line.includes('the bucket restores')) ?? '', /restores [1-9]\d* revisions/);
  });
}

test('a run with backups repeats event for event', async () => {
  const [one, other] = [await runBackups({ seed: 1 }), await runBackups({ seed: 1 })];
  assert.deepEqual([other.hash, other.events], [one.hash, one.events]);
});

/** Each bug spoils the uploads of every member. */
const BUGS: Readonly<Record<string, readonly [(archive: Archive) => void, RegExp]>> = {
  'takes a failed put for a stored file': [
    (archive) => {
      const put = archive.put.bind(archive);
      archive.put = (file, signal) => put(file, signal).catch(() => {});
    },
    /^backup: (index \d+ is uploaded, but a restore reaches|from .* missing)/,
  ],
  'changes a byte of a command': [
    (archive) => {
      const sealLog = archive.sealLog.bind(archive);
      const spoilt = (data: Uint8Array): Uint8Array => (containsCommand(data) ? data.with(-1, 33) : data);
      archive.sealLog = (timeline, writer, log) => {
        const entries = log.entries.map((one) => (one.type === 'normal' ? { ...one, data: spoilt(one.data) } : one));
        return sealLog(timeline, writer, { ...log, entries });
      };
    },
    /^(backup: revision \d+ is restored as|model: member 0)/,
  ],
};

for (const [name, [plant, message]] of Object.entries(BUGS)) {
  test(`an uploader that ${name} is found`, async () => {
    for (let seed = 1; seed <= 20; seed += 1) {
      const { failure } = await runBackups({ seed, plant });
      if (failure !== undefined && message.test(failure.message)) return;
    }
    assert.fail('no seed shows it');
  });
}
