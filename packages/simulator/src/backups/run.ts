/**
 * Runs clusters whose members back up to a faulty bucket, with the real uploader. The scenario has the usual faults,
 * and StoreClients. At random moments during fault injection, and once after it, the bucket is restored as if all
 * members had been lost (restores.ts).
 */
import { Archive, BackupKey, ContinuousBackup, MemoryBucket, type UploadLimits } from '@quorate/backup';
import type { EventLoop } from '@quorate/io';
import { Violation } from '../checks/violation.js';
import { runWithAsyncWorkload } from '../recipes/run.js';
import type { AsyncWorkload } from '../swarm/clients/async-workload.js';
import type { RunOptions, RunResult } from '../swarm/run.js';
import type { BackupTask } from '../world/incarnation.js';
import type { StartedProcess } from '../world/interfaces.js';
import { SeededRandom, type Stream } from '../world/random.js';
import { drawScenario, type Scenario } from '../world/scenario.js';
import type { World } from '../world/world.js';
import { FaultyBucket } from './bucket.js';
import { checkRestores, RULE } from './restores.js';

/** Number of restores during fault injection. */
const RESTORES = 3;
const KEY = new BackupKey(new Uint8Array(32).fill(7));

export interface BackupRunOptions extends RunOptions {
  /** Changes a member's archive, to plant a bug. */
  readonly plant?: (archive: Archive) => void;
}

/** Draws a scenario with StoreClients, because only those have a reference model. */
export function backupScenarioOf(seed: number): Scenario {
  const random = new SeededRandom(seed).stream('backup scenario');
  for (;;) {
    const scenario = drawScenario(random);
    if (scenario.storeClients > 0) return scenario;
  }
}

export function runBackups(options: BackupRunOptions): Promise<RunResult> {
  return runWithAsyncWorkload(
    options,
    backupScenarioOf(options.seed),
    (world) => new BackupWorkload(world, options.plant),
  );
}

function drawLimits(random: Stream, { electionTicks, tickMs, stormMs }: Scenario): UploadLimits {
  const periodMs = electionTicks * tickMs * random.pick([0.3, 1, 2]);
  return {
    intervalMs: periodMs,
    pollMs: periodMs,
    keepMs: stormMs * random.pick([0.1, 1_000]),
    slowPeriodMs: 4 * periodMs,
    fileBytes: random.pick([256, 8_192, 1_000_000]),
    partBytes: random.pick([2_048, 65_536]),
    fullBackupIntervalMs: stormMs * random.pick([0.2, 1_000]),
    fullLogBytesMin: random.pick([16_384, 1_000_000_000]),
    bucketCheckMs: periodMs * random.pick([5, 50]),
    refusedRetryMs: periodMs,
    retryMsMax: 2 * periodMs,
    timeoutMs: 4 * periodMs,
    readTimeoutMs: 12 * periodMs,
    progressMs: 2 * periodMs,
  };
}

class BackupWorkload implements AsyncWorkload {
  hasPendingMicrotasks = false;
  readonly counts: FaultyBucket['counts'];
  readonly #world: World;
  readonly #plantBug: BackupRunOptions['plant'];
  readonly #random: Stream;
  readonly #limits: UploadLimits;
  readonly #keys: readonly BackupKey[];
  readonly #bucket: FaultyBucket;
  /** The backups of all processes, also of those that have ended. */
  readonly #backups: ContinuousBackup[] = [];
  /** The highest index that any leader has reported as uploaded and restorable. */
  #uploadedIndex = 0;
  /** The model's index when the cluster had recovered. */
  #finalIndex: number | undefined;
  #phase: 'uploading' | 'restoring' | 'over' = 'uploading';
  #failure: { readonly error: unknown } | undefined;

  constructor(world: World, plant: BackupRunOptions['plant']) {
    this.#world = world;
    this.#plantBug = plant;
    this.#random = world.random.stream('backups');
    this.#limits = drawLimits(this.#random, world.scenario);
    this.#keys = this.#random.pick([[], [KEY]]);
    this.#bucket = new FaultyBucket(world, this.#limits.intervalMs, (name) => {
      this.#fail(new Violation(RULE, `${name} was written again with different contents`));
    });
    this.counts = this.#bucket.counts;
    world.startBackup = (process) => this.#start(process);
  }

  begin(): void {
    const { schedule, scenario } = this.#world;
    for (let at = 0; at < RESTORES; at += 1) {
      schedule.after(this.#random.between(0, scenario.stormMs), () => void this.#restore(this.#uploadedIndex));
    }
  }

  afterMicrotasks(): void {
    this.hasPendingMicrotasks = false;
    if (this.#failure !== undefined) throw this.#failure.error;
    for (const { incarnation } of this.#world.members) {
      if (!(incarnation?.backup instanceof ContinuousBackup)) continue;
      this.#uploadedIndex = Math.max(this.#uploadedIndex, incarnation.backup.confirmedIndex);
    }
  }

  pendingReason(): string | undefined {
    const index = (this.#finalIndex ??= this.#world.oracle?.index ?? 0);
    if (this.#phase === 'over') return undefined;
    if (this.#uploadedIndex < index) {
      return `the backup has reached only index ${this.#uploadedIndex} (expected ${index})`;
    }
    if (this.#phase === 'uploading') {
      this.#phase = 'restoring';
      void this.#restore(index).then(() => (this.#phase = 'over'));
    }
    return 'the last restore has not finished';
  }

  verify(): void {
    this.afterMicrotasks();
  }

  #fail(error: unknown): void {
    this.#failure ??= { error };
    this.hasPendingMicrotasks = true;
  }

  async #restore(index: number): Promise<void> {
    const { oracle, log } = this.#world;
    if (oracle === undefined) return;
    const bucket = new MemoryBucket(new Map(this.#bucket.files));
    const hasGaps = this.#backups.some((backup) => backup.status().gaps > 0);
    this.hasPendingMicrotasks = true;
    try {
      const archive = new Archive({ bucket, keys: this.#keys, isInline: true });
      const revisions = await checkRestores(archive, oracle, { index, hasGaps });
      log.note('check', '', `the bucket restores ${revisions} revisions`);
    } catch (error) {
      this.#fail(error);
    }
  }

  #start({ member, incarnation, driver, io, ids, clusterVersionMax }: StartedProcess): BackupTask {
    const awake = (run: () => void) => (): void => {
      this.hasPendingMicrotasks = true;
      run();
    };
    const loop: EventLoop = {
      next: (run) => io.loop.next(awake(run)),
      soon: (run) => io.loop.soon(awake(run)),
      timer: (run) => io.loop.timer(awake(run)),
    };

    const bucket = this.#bucket.clientOf({
      name: member.name,
      isAlive: () => !incarnation.hasEnded,
      runInProcess: (run) => member.runInProcess(incarnation, awake(run)),
    });
    const randomBytes = (count: number): Uint8Array =>
      Uint8Array.from({ length: count }, () => this.#random.integer(256));
    const archive = new Archive({ bucket, keys: this.#keys, randomBytes, isInline: true });
    this.#plantBug?.(archive);

    const options = { ...ids, clusterVersionMax, url: bucket.url, destination: bucket.url, limits: this.#limits };
    const backup = new ContinuousBackup(options, { ...io, loop, archive }, driver);
    this.#backups.push(backup);
    return backup;
  }
}
