/** Tests continuous backup on simulated clusters with a faulty bucket. `quorate simulate --backups` runs more seeds. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Archive } from '@quorate/backup';
import { containsCommand } from '@quorate/replica';
import { backupScenarioOf, runBackups } from '../src/backups/run.js';
import type { RunResult } from '../src/swarm/run.js';

/** A short storm with few clients, because a whole scenario takes seconds. */
function shortRun(seed: number, plant?: (archive: Archive) => void): Promise<RunResult> {
  const { electionTicks, tickMs, storeMix } = backupScenarioOf(seed);
  const electionMs = electionTicks * tickMs;
  const clients = { clients: 1, storeClients: 1, watchers: 0, thinkMs: electionMs, storeThinkMs: electionMs };
  const change = { ...clients, stormMs: 20 * electionMs, leaseSecondsMax: 0, storeMix: { ...storeMix, lease: 0 } };
  return runBackups({ seed, change, linesMax: 1_000, ...(plant && { plant }) });
}

/** Seeds with crashes. The later ones serve if a change of the simulator makes the first miss a bug. */
const SEEDS = [16, 15, 20, 5, 12, 10, 21, 4, 14, 17] as const;

test('every revision restored from the backup bucket matches the reference model', async () => {
  const [one, other] = [await shortRun(SEEDS[0]), await shortRun(SEEDS[0])];
  assert.equal(one.failure?.stack, undefined);
  assert.match(one.lines.findLast((line) => line.includes('the bucket restores')) ?? '', /restores [1-9]\d* revisions/);
  assert.deepEqual([other.hash, other.events], [one.hash, one.events]);
});

test('a rejected attempt to overwrite backup timeline metadata is not reported as a violation', async () => {
  let rewrites = 0;
  const plant = (archive: Archive): void => {
    const ensureTimeline = archive.ensureTimeline.bind(archive);
    archive.ensureTimeline = async (record, signal) => {
      const stored = await ensureTimeline(record, signal);
      void archive.bucket.put(`timelines/${record.id}.json`, Buffer.from('{}')).catch(() => (rewrites += 1));
      return stored;
    };
  };

  assert.equal((await shortRun(SEEDS[0], inUploaders(plant))).failure?.stack, undefined);
  assert.ok(rewrites > 0);
});

function spoilt(data: Uint8Array): Uint8Array {
  return containsCommand(data) ? data.with(data.length - 1, 33) : data;
}

/** Each bug spoils the uploads of every member. */
const BUGS: Readonly<Record<string, readonly [(archive: Archive) => void, RegExp]>> = {
  'skips every other log file': [
    (archive) => {
      const put = archive.put.bind(archive);
      let logs = 0;
      archive.put = async (file, signal) => {
        if (!file.name.includes('/log/') || (logs += 1) % 2 === 0) await put(file, signal);
      };
      // The uploader would otherwise notice the loss by itself.
      archive.bucket.has = () => Promise.resolve(true);
    },
    /^backup: (index \d+ was uploaded, but the restore reached|failed to restore from )/,
  ],
  'changes a byte of a command': [
    (archive) => {
      const sealLog = archive.sealLog.bind(archive);
      archive.sealLog = (timeline, writer, log) => {
        const entries = log.entries.map((one) => (one.type === 'normal' ? { ...one, data: spoilt(one.data) } : one));
        return sealLog(timeline, writer, { ...log, entries });
      };
    },
    /^(backup: revision \d+ was restored as|model: member 0)/,
  ],
};

/** Each leadership works with its own copy of the member's archive. */
function inUploaders(plant: (archive: Archive) => void): (archive: Archive) => void {
  return (archive) => {
    const retrying = archive.withRetries.bind(archive);
    archive.withRetries = (policy, waiter) => {
      const copy = retrying(policy, waiter);
      plant(copy);
      return copy;
    };
  };
}

for (const [name, [plant, message]] of Object.entries(BUGS)) {
  test(`the simulator detects an uploader that ${name}`, async () => {
    for (const seed of SEEDS) {
      const { failure } = await shortRun(seed, inUploaders(plant));
      if (failure !== undefined && message.test(failure.message)) return;
    }
    assert.fail('no seed shows it');
  });
}
