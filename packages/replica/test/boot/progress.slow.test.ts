/** Tests that a long start reports its progress. */
import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { FileDisk, nodePlatform, systemClock, systemRandom } from '@quorate/io/node';
import { open } from '@quorate/member';
import { waitUntil } from '@quorate/testkit/common/waiting';
import { boot } from '../../src/boot/boot.js';

/** Boots with a clock on which each slice takes `sliceMs`, and returns the reports. */
async function reportsOf(dir: string, sliceMs: number): Promise<readonly Readonly<Record<string, number>>[]> {
  const reports: Record<string, number>[] = [];
  let nowMs = 0;
  const disk = new FileDisk(dir);
  const trace = { event: (name: string, data: object) => void (name === 'recovering' && reports.push({ ...data })) };
  const booting = boot(
    {
      name: 'a',
      peerAddress: '',
      clientAddress: '',
      segmentBytes: 2 ** 26,
      forceNewCluster: false,
      bootstrapMode: { kind: 'found' },
    },
    { disk, trace, platform: nodePlatform, random: systemRandom, clock: { ...systemClock, nowMs: () => nowMs } },
  );
  let step = booting.next();
  for (; step.done !== true; step = booting.next()) {
    if (step.value.kind === 'write') await new Promise(step.value.begin);
    nowMs += sliceMs;
  }
  const { wal } = step.value.recovered;
  await new Promise((resolve) => wal.whenStarted(() => wal.close(resolve)));
  await new Promise<void>((resolve) => disk.close(resolve));
  return reports;
}

test('startup progress is reported only when loading the snapshot and the log is slow', async (t) => {
  const dir = mkdtempSync(path.join(tmpdir(), 'quorate-progress-'));
  t.after(() => rmSync(dir, { recursive: true, force: true }));
  for (const snapshotLogBytesMin of [4e6, 1e9]) {
    const member = await open({ dir, name: 'a', snapshotLogBytesMin });
    for (let n = 0; n < 10; n += 1) await member.kv.put(`key${n}`, 'x'.repeat(500_000));
    await waitUntil(() => readdirSync(dir, { recursive: true }).some((file) => String(file).endsWith('.snap')));
    await member.close();
  }
  const reports = await reportsOf(dir, 3_000);
  assert.ok(reports.some(({ snapshotPercent = 0 }) => snapshotPercent > 0 && snapshotPercent < 100));
  assert.ok(new Set(reports.map(({ appliedIndex }) => appliedIndex)).size > 2);
  assert.deepEqual(await reportsOf(dir, 1), []);
});
