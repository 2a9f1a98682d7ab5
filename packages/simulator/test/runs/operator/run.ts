/**
 * Runs clusters that back up to one faulty bucket, while an operator makes mistakes (operator.ts) and asks for past
 * states. judge.ts has the rules. Retention lasts seconds here, so that a run passes through several windows.
 */
import { setImmediate } from 'node:timers/promises';
import type { UploadLimits } from '@quorate/backup';
import { FaultyBucket } from '../../../src/backups/bucket.js';
import { require } from '../../../src/checks/violation.js';
import { failureOf, type RunResult } from '../../../src/swarm/run.js';
import { EventLog } from '../../../src/world/event-log.js';
import { SeededRandom, type Stream } from '../../../src/world/random.js';
import { EventQueue } from '../../../src/world/schedule.js';
import type { Site } from './cluster.js';
import type { RestoreJudge } from './judge.js';
import { ACTS, type Act, Operator } from './operator.js';

const START_DATE_MS = Date.UTC(2030, 0, 1);
const ROUND_MS = 500;
const STORM_ROUNDS = 56;
/** Rounds after the storm: enough for the late requests, a restart, two bucket checks and a full. */
const CALM_ROUNDS = 32;
/** A cluster that is alive but idle may lose its timeline to prune, and needs the remaining rounds to notice that. */
const PRUNE_ROUNDS = STORM_ROUNDS + 14;
/** Shares of the runs that have an act, where that is not 0.4. Pruning needs a restore that nothing else has spoilt. */
const ACT_CHANCES: Partial<Record<Act, number>> = { empty: 0.15, unmount: 0.25, restore: 0.7 };
const KEYS = ['a', 'b', 'c', 'd'] as const;

export interface OperatorRunResult extends Pick<RunResult, 'failure' | 'lines' | 'hash'> {
  readonly counts: RestoreJudge['counts'] & { readonly pruned: number };
}

export async function runOperator(seed: number, linesMax: number = 0): Promise<OperatorRunResult> {
  const run = new OperatorRun(seed, linesMax);
  const operator = new Operator(run);
  const failure = await run.run(operator).then(() => undefined, failureOf);
  const counts = { ...operator.judge.counts, pruned: operator.pruned };
  return { failure, lines: run.log.lines(), hash: run.log.hash, counts };
}

function drawLimits(random: Stream): UploadLimits {
  return {
    intervalMs: ROUND_MS,
    pollMs: ROUND_MS,
    keepMs: random.pick([6_000, 12_000]),
    slowPeriodMs: 2_000,
    fileBytes: 65_536,
    partBytes: random.pick([1_024, 65_536]),
    fullBackupIntervalMs: random.pick([3_000, 6_000, 60_000]),
    fullLogBytesMin: 2 ** 30,
    bucketCheckMs: 5_000,
    refusedRetryMs: 2_000,
    retryMsMax: 1_000,
    timeoutMs: 1_500,
    readTimeoutMs: 3_000,
    progressMs: 2_000,
  };
}

class OperatorRun implements Site {
  readonly schedule = new EventQueue();
  readonly random: SeededRandom;
  readonly log: EventLog;
  readonly bucket: FaultyBucket;
  readonly limits: UploadLimits;
  isInjectingFaults = true;
  isAwake = false;

  constructor(seed: number, linesMax: number) {
    this.random = new SeededRandom(seed);
    this.log = new EventLog({ linesMax, nowMs: () => this.schedule.nowMs });
    this.limits = drawLimits(this.random.stream('limits'));
    // Two leaders may both write a timeline's record. The second reads it again.
    this.bucket = new FaultyBucket(this, ROUND_MS / 3, (name) =>
      require(false, 'backup', () => `${name} was written again with different contents`),
    );
  }

  get dateMs(): number {
    return START_DATE_MS + Math.floor(this.schedule.nowMs);
  }

  async run(operator: Operator): Promise<void> {
    const { judge } = operator;
    const random = this.random.stream('rounds');
    // A run has only some kinds of act, so that one does not always undo the effect of another.
    const acts = ['crash', ...ACTS.filter((act) => random.chance(ACT_CHANCES[act] ?? 0.4))] as const;
    const writeChance = random.pick([0.2, 0.7]);
    for (let round = 0; round < STORM_ROUNDS + CALM_ROUNDS; round += 1) {
      this.isInjectingFaults = round < STORM_ROUNDS;
      for (const cluster of operator.running) {
        if (this.isInjectingFaults && random.chance(writeChance)) {
          this.schedule.after(random.between(0, ROUND_MS), () => cluster.put(random.pick(KEYS)));
        }
      }
      await this.#pass(ROUND_MS);
      if (this.isInjectingFaults && round > 4 && random.chance(0.15)) await operator.act(random.pick(acts));
      if (!operator.isMounted) continue;
      for (const cluster of operator.running) await judge.listen(cluster);
      if (round > 4 && this.isInjectingFaults && random.chance(0.2)) await operator.lookBack();
      if (round % 14 === 13 && round < PRUNE_ROUNDS) await operator.act('prune');
    }
    for (const cluster of operator.running) await judge.listen(cluster, true);
    await judge.audit();
    await judge.restore({ kind: 'latest' });
  }

  async #pass(forMs: number): Promise<void> {
    const untilMs = this.schedule.nowMs + forMs;
    do {
      if (!this.isAwake) continue;
      this.isAwake = false;
      await setImmediate();
    } while (this.schedule.next(untilMs));
  }
}
