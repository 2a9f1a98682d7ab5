/** Cluster settings, fault timing and backlog page size for simulations of the queue recipe. */
import { Backlog } from '@quorate/queue/dispatch';
import { SeededRandom, type Stream } from '../../world/random.js';
import type { Scenario } from '../../world/scenario.js';
import type { FaultTiming } from '../client-processes.js';

const MiB = 1024 * 1024;

export const QUEUE_FAULT_TIMING: FaultTiming = { faultIntervalMs: 700, pauseMsMax: 5_000, delaysMs: [0, 5, 40] };

/**
 * Returns a scenario with frequent leader changes on top of the random faults. Its cluster is cheap to simulate, so
 * that the workers get the CPU.
 */
export function queueScenario(random: Stream, drawn: Scenario): Scenario {
  return {
    ...drawn,
    members: 3,
    stormMs: random.between(4_000, 7_000),
    plan: 'none',
    faults: { ...drawn.faults, transfer: 3, crash: 2, stop: 1, pause: 1, partition: 1 },
    faultIntervalMs: random.between(1_000, 3_000),
    faultDurationMs: random.magnitude(250, 3),
    tickMs: 100,
    heartbeatTicks: 1,
    electionTicks: 5,
    requestTimeoutTicks: 30,
    latencyMinMs: 1,
    latencyMaxMs: random.pick([2, 10]),
    dropChance: 0,
    duplicateChance: 0,
    diskLatencyMinMs: 1,
    diskLatencyMaxMs: random.pick([2, 10]),
    segmentBytes: MiB / 4,
    snapshotLogBytesMin: MiB,
    snapshotBytesPerSecondMax: 64 * MiB,
    historyBytesMax: random.pick([MiB / 128, MiB]),
    limits: {},
    thinkMs: 500,
    valueBytesMax: 64,
  };
}

/** Shrinks the backlog's page size for half of the seeds, so that a few jobs already span several pages. */
export async function withRandomPageSize<Result>(seed: number, run: () => Promise<Result>): Promise<Result> {
  const { pageJobs } = Backlog;
  Backlog.pageJobs = new SeededRandom(seed).stream('pages').pick([4, 8, pageJobs, pageJobs]);
  try {
    return await run();
  } finally {
    Backlog.pageJobs = pageJobs;
  }
}
