/** Tests the rates, percentiles and sentences that the Overview computes. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { lagMsOf, percentile, pointOf, windowOf } from '../src/pages/cluster/rates.js';
import { healthSentence, quorumAfter } from '../src/pages/cluster/sentence.js';
import type { Health, MemberStats, MemberView, Overview } from '../src/protocol/cluster.js';

const BOUNDS = [0.001, 0.002, 0.004];

function figuresAt(second: number, changes: Partial<MemberStats> = {}): MemberStats {
  const times = { bounds: BOUNDS, cumulative: [0, 100 * second, 100 * second, 100 * second] };
  const counts = { revision: 100 * second, appliedIndex: 100 * second, commitIndex: 100 * second, reads: 10 * second };
  return {
    run: 1,
    uptimeMs: 1000 * second,
    writeSeconds: times,
    readSeconds: times,
    ...counts,
    ...changes,
  } as MemberStats;
}

function sampleAt(second: number, other: MemberStats = figuresAt(second)): { overview: Overview } {
  const members = [
    { id: 'a', figures: figuresAt(second) },
    { id: 'b', figures: other },
  ] as MemberView[];
  return { overview: { clockMs: 1000 * second, selfId: 'a', members } as unknown as Overview };
}

function lastPoint(samples: readonly { overview: Overview }[]): unknown[] {
  const { writes, reads, writeP50 } = pointOf(windowOf(samples, samples.length - 1));
  return [writes, reads, writeP50];
}

test('a percentile is interpolated within its histogram bucket, or is null if there are no samples', () => {
  assert.equal(percentile({ bounds: BOUNDS, cumulative: [50, 50, 100, 100] }, 0.75), 3);
  assert.equal(percentile({ bounds: BOUNDS, cumulative: [0, 0, 0, 9] }, 0.5), 4);
  assert.equal(percentile({ bounds: BOUNDS, cumulative: [0, 0, 0, 0] }, 0.5), null);
});

test('writes are counted once per cluster, and reads are summed over all members', () => {
  assert.deepEqual(lastPoint([10, 11, 12].map((second) => sampleAt(second))), [100, 20, 1.5]);
});

test('a member restart does not cause a spike or a negative value in the rates', () => {
  const restarted = [figuresAt(1, { run: 2 }), figuresAt(2, { run: 2, revision: 1200, appliedIndex: 1200 })];
  assert.deepEqual(lastPoint([sampleAt(10), sampleAt(11, restarted[0])]), [100, 10, 1.5]);
  assert.deepEqual(lastPoint([sampleAt(10), sampleAt(11, restarted[0]), sampleAt(12, restarted[1])]), [100, 20, 1.5]);
});

test('no rates are computed across a gap in the samples', () => {
  assert.deepEqual(lastPoint([sampleAt(10), sampleAt(11), sampleAt(60)]), [null, null, null]);
});

test('lagMsOf() converts replication lag from log entries to milliseconds', () => {
  const samples = [10, 11, 12, 13].map((second) => ({ ...sampleAt(second), atMs: 1000 * second }));
  assert.deepEqual(
    [50, 250, 900].map((lag) => lagMsOf(samples, lag)),
    [0, 2000, 3000],
  );
});

function clusterOf(voters: number, reachable: number, state: Health['state']): Overview {
  const health = { state, voters, reachable, quorum: Math.floor(voters / 2) + 1 };
  const leaderships = [{ leaderId: 'b', fromAgoMs: 3 * 3_600_000 }];
  return {
    health,
    selfId: 'b',
    leaderId: 'b',
    members: Array.from({ length: voters }, (_, at) => ({
      ...(at === 0 && { id: 'b', name: 'node2' }),
      isVoter: true,
      contact: at < reachable ? 'answering' : 'unreachable',
    })),
    leaderships,
  } as unknown as Overview;
}

test('the health summary states how many failures the cluster tolerates', () => {
  const ends = (
    [
      [3, 3, 'healthy'],
      [5, 5, 'healthy'],
      [2, 2, 'healthy'],
      [3, 2, 'degraded'],
      [1, 1, 'healthy'],
    ] as const
  ).map(([voters, reachable, state]) =>
    healthSentence(clusterOf(voters, reachable, state)).replace('node2 has led for 3\u00a0h', ''),
  );
  assert.deepEqual(ends, [
    ', and the cluster tolerates one failure.',
    ', and the cluster tolerates two failures.',
    ', and the cluster tolerates no failure.',
    ', but the cluster tolerates no further failure.',
    '. It is the only voter, so the cluster stops when it does.',
  ]);
});

test('the UI warns when removing a running member would leave the cluster without a quorum', () => {
  const degraded = clusterOf(3, 2, 'degraded');
  assert.match(
    quorumAfter(degraded, { contact: 'answering' } as MemberView, -1),
    /too few of them work to commit a write/,
  );
  assert.match(
    quorumAfter(degraded, { contact: 'unreachable' } as MemberView, -1),
    /2 voters with a quorum of 2, and then tolerates no failure/,
  );
});
