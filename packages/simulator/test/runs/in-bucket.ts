/**
 * Simulates a store that lives in a bucket, on a host that replaces containers. Each instance runs the real start,
 * replica, uploader and owner on a faulty bucket in virtual time. The host starts instances in any number, and stops,
 * kills, freezes and cuts them off. Clients write and read at every open instance, also at one that was replaced.
 *
 * - `linearizability`: the calls of all instances have one order. A value that a state holds for a moment counts as
 *   read, because a watch or a worker would see it.
 * - `stale revision`: revisions rise across takeovers.
 * - `liveness`: once the faults have ended, exactly one instance serves, and the whole backup passes `verify`.
 */
import {
  Archive,
  ArchiveError,
  BackupOwner,
  BucketError,
  ContinuousBackup,
  EmptyStart,
  MemoryBucket,
  type UploadLimits,
  verify,
  withQuietRetries,
} from '@quorate/backup';
import { noTrace } from '@quorate/io';
import { nodePlatform } from '@quorate/io/node';
import { type BootResult, type BootStep, type BootStepResult, type Driver, wireDriver } from '@quorate/replica';
import { encodeCommand, putOf, SYSTEM } from '@quorate/state-machine';
import { VERSIONS } from '@quorate/transport/wire';
import { FaultyBucket } from '../../src/backups/bucket.js';
import { checkRevisions, describeOperation, type Operation } from '../../src/checks/history.js';
import { checkKey } from '../../src/checks/linearizability.js';
import { require, violated } from '../../src/checks/violation.js';
import { failureOf, type RunResult } from '../../src/swarm/run.js';
import { EventLog } from '../../src/world/event-log.js';
import { SeededRandom, type Stream } from '../../src/world/random.js';
import { EventQueue } from '../../src/world/schedule.js';
import { Container } from './container.js';

const STEP_MS = 250;
const STORM_MS = 240_000;
const SETTLE_MS = 180_000;
const INSTANCES_MAX = 3;
const KEYS = ['a', 'b', 'c', 'd'];
const ACTIONS = ['start', 'start', 'start two', 'stop', 'stop', 'kill', 'freeze', 'cut'] as const;
const OUTAGES_MS = [2_000, 9_000, 14_000, 16_000, 40_000];

const MEMBER_OPTIONS = {
  peerAddress: '',
  clientAddress: '',
  initialPeers: [],
  tickMs: 250,
  heartbeatTicks: 1,
  electionTicks: 5,
  requestTimeoutTicks: 20,
  reads: 'safe',
  priority: 100,
  quotaBytes: -1,
  historyMode: 'periodic',
  historyRetentionMs: 30_000,
  historyRetentionRevisions: 0,
  historyBytesMax: 1_000_000,
  snapshotLogBytesMin: 8_192,
  snapshotBytesPerSecondMax: 1_000_000,
} as const;

export interface InBucketResult extends Pick<RunResult, 'failure' | 'lines'> {
  readonly counts: Readonly<Record<'owners' | 'replaced' | 'acknowledged' | 'unknown', number>>;
}

/** Changes an instance, to show that the rules can fail. */
export type PlantBug = (owner: BackupOwner, driver: Driver) => void;

export async function runInBucket(seed: number, linesMax: number = 0, plantBug?: PlantBug): Promise<InBucketResult> {
  const host = new Host(seed, linesMax, plantBug);
  const failure = await host.run().then(() => undefined, failureOf);
  return { failure, lines: host.log.lines(), counts: host.counts };
}

class Host {
  readonly schedule = new EventQueue();
  readonly random: SeededRandom;
  readonly log: EventLog;
  readonly bucket: FaultyBucket;
  readonly limits: Partial<UploadLimits>;
  readonly plantBug: PlantBug | undefined;
  readonly counts = { owners: 0, replaced: 0, acknowledged: 0, unknown: 0 };
  readonly history: Operation[] = [];
  /** Reads that stand for the values that a state has held. */
  readonly sightings: Operation[] = [];
  isInjectingFaults: boolean;
  failure: { readonly error: unknown } | undefined;
  readonly #choices: Stream;
  #instances: Instance[] = [];
  #started = 0;

  constructor(seed: number, linesMax: number, plantBug: PlantBug | undefined) {
    this.random = new SeededRandom(seed);
    this.log = new EventLog({ linesMax, nowMs: () => this.schedule.nowMs });
    this.plantBug = plantBug;
    this.isInjectingFaults = seed % 3 !== 0;
    this.#choices = this.random.stream('host');
    this.bucket = new FaultyBucket(this, 1_000, (name) => {
      this.failure ??= { error: new Error(`${name} was written again with different contents`) };
    });
    this.limits = {
      // The real client of S3 gives a request up after this long without progress.
      readTimeoutMs: 20_000,
      keepMs: this.#choices.pick([60_000, 3_600_000]),
      fileBytes: this.#choices.pick([1_024, 1_000_000]),
      fullLogBytesMin: this.#choices.pick([200_000, 64_000_000]),
    };
  }

  async run(): Promise<void> {
    this.#act('start two');
    while (this.schedule.nowMs < STORM_MS) {
      await this.#pass(this.#choices.pick([STEP_MS, 1_000, 4_000, 8_000, 25_000]));
      this.#act(this.#choices.pick(ACTIONS));
    }

    this.isInjectingFaults = false;
    for (const endMs = this.schedule.nowMs + SETTLE_MS; this.schedule.nowMs < endMs; await this.#pass(10_000)) {
      if (this.#instances.length === 0) this.#act('start');
    }
    const serving = this.#instances.filter(({ isOpen }) => isOpen);
    require(serving.length === 1, 'liveness', () => `${serving.length} instances serve`);
    const { acknowledged } = this.counts;
    await this.#pass(10_000);
    require(this.counts.acknowledged > acknowledged, 'liveness', () => 'the store acknowledges no write');

    this.#checkHistory();
    const bucket = new MemoryBucket(new Map(this.bucket.files));
    await verify(new Archive({ bucket, keys: [], isInline: true }), { isWhole: true });
  }

  #checkHistory(): void {
    for (const operation of this.history) {
      if (operation.outcome === 'pending') operation.outcome = operation.kind === 'put' ? 'unknown' : 'rejected';
      if (operation.outcome === 'unknown') this.counts.unknown += 1;
    }

    for (const key of KEYS) {
      const verdict = checkKey([...this.history, ...this.sightings].filter((one) => one.key === key));
      if (verdict.kind === 'violation') violated('linearizability', describeOperation(verdict.at));
      require(verdict.kind === 'linearizable', 'undecided', () => `the key ${key}`);
    }
    const stale = checkRevisions(this.history);
    if (stale !== undefined) violated('stale revision', describeOperation(stale.later));
  }

  #act(action: (typeof ACTIONS)[number]): void {
    const choices = this.#choices;
    const victim = choices.chance(0.7) ? this.#instances.findLast(({ isOpen }) => isOpen) : this.#instances.at(-1);
    if (action === 'stop') victim?.stop();
    if (action === 'kill') victim?.end('is killed');
    if (action === 'freeze') victim?.freeze(choices.pick(OUTAGES_MS));
    if (action === 'cut') victim?.cutOff(choices.pick(OUTAGES_MS));

    const starts = action === 'start two' ? 2 : Number(action === 'start' || choices.chance(0.5));
    for (let count = 0; count < starts && this.#instances.length < INSTANCES_MAX; count += 1) {
      this.#started += 1;
      this.#instances.push(new Instance(this, `i${this.#started}`));
    }
  }

  async #pass(forMs: number): Promise<void> {
    const { schedule } = this;
    for (const endMs = schedule.nowMs + forMs; schedule.nowMs < endMs; ) {
      const stepEndMs = schedule.nowMs + STEP_MS;
      do await new Promise(setImmediate);
      while (schedule.next(stepEndMs));
      if (this.failure !== undefined) throw this.failure.error;
      this.#instances = this.#instances.filter(({ hasEnded }) => !hasEnded);
      for (const instance of this.#instances) instance.call();
    }
  }
}

class Instance extends Container {
  readonly #host: Host;
  readonly #start: EmptyStart;
  #running: { readonly driver: Driver; readonly owner: BackupOwner; readonly backup: ContinuousBackup } | undefined;
  #isOpen = false;
  /** The last value of each key that this instance's state has held. */
  readonly #seen = new Map<string, string>();

  constructor(host: Host, name: string) {
    super(host, name, 'temporary');
    this.#host = host;
    this.#start = new EmptyStart({
      isInBucket: true,
      newClusterId: () => 1 + this.choices.integer(2 ** 32),
      waitsForOwner: () => {},
      warn: (warning) => violated('backup', warning),
      // A large backup takes long enough for a whole run to come and go.
      pause: () => this.pause(undefined, this.choices.chance(0.002) ? 20_000 : 1),
    });
    this.boot((step) => this.#perform(step))
      .then((booted) => this.#run(booted))
      .catch((error: unknown) => {
        // A slow start may find its files deleted by a later owner. Lasting damage fails the final checks.
        if (error instanceof ArchiveError) this.end(`fails to start: ${error.message}`);
        else host.failure ??= { error };
      });
  }

  get isOpen(): boolean {
    return this.#isOpen && !this.hasEnded;
  }

  cutOff(forMs: number): void {
    this.note(`is cut off for ${forMs} ms`);
    this.isCutOff = true;
    this.#host.schedule.after(forMs, () => (this.isCutOff = false));
  }

  /** Stops at once, with the calls that are under way, as close() does when its time is over. */
  stop(how: string = 'has stopped'): void {
    this.enter(() => {
      const running = this.#running;
      this.#running = undefined;
      this.#isOpen = false;
      if (running === undefined) return this.end(how);
      const { driver, owner, backup } = running;
      backup.stop();
      driver.stop(() => void owner.stop(driver.replica.state.appliedIndex).then(() => this.end(how)));
    });
  }

  /** Begins a write or a read. A call to a frozen process waits for it. */
  call(): void {
    if (!this.isOpen || !this.choices.chance(this.isFrozen ? 0.05 : 0.6)) return;
    const { history, schedule } = this.#host;
    const kind = this.choices.pick(['put', 'get'] as const);
    const operation: Operation = {
      client: history.length,
      kind,
      key: this.choices.pick(KEYS),
      expected: null,
      via: this.name,
      value: kind === 'put' ? `v${history.length}` : null,
      invokedMs: schedule.nowMs,
      endedMs: Infinity,
      outcome: 'pending',
      found: undefined,
      swapped: false,
      revision: 0,
    };
    history.push(operation);
    this.enter(() => this.#execute(operation));
  }

  #execute(operation: Operation): void {
    const { replica } = this.#running?.driver ?? {};
    const end = (outcome: Operation['outcome'], revision = 0): void => {
      Object.assign(operation, { outcome, revision, endedMs: this.#host.schedule.nowMs });
      this.note(describeOperation(operation));
    };
    if (replica === undefined) return end('rejected');

    if (operation.value === null) {
      return replica.read(({ ok }) => {
        if (ok) operation.found = this.#valueOf(operation.key) ?? null;
        end(ok ? 'ok' : 'rejected', replica.state.store.revision);
      });
    }
    const put = putOf(operation.key, Buffer.from(operation.value));
    replica.execute(encodeCommand(nodePlatform, { operation: put, limits: undefined, author: SYSTEM }), (result) => {
      if (!result.ok) return end(result.outcome === 'unknown' ? 'unknown' : 'rejected');
      this.#host.counts.acknowledged += 1;
      end('ok', result.value.kind === 'put' ? result.value.revision : 0);
    });
  }

  #valueOf(key: string): string | undefined {
    const found = this.#running?.driver.replica.state.store.get(key);
    return found && Buffer.from(found.value).toString();
  }

  #recordSightings(): void {
    const { history, sightings, schedule } = this.#host;
    for (const key of this.#isOpen ? KEYS : []) {
      const found = this.#valueOf(key);
      if (found === undefined || found === this.#seen.get(key)) continue;
      this.#seen.set(key, found);
      const put = history[Number(found.slice(1))] as Operation;
      if (put.via !== this.name) continue;
      sightings.push({ ...put, kind: 'get', value: null, found, outcome: 'ok', endedMs: schedule.nowMs });
    }
  }

  /** Imitates the retries of the member's reader of the backup (member/src/member/backup/latest-backup.ts). */
  async #perform(step: BootStep): Promise<BootStepResult> {
    const io = withQuietRetries(this.io);
    try {
      if (step.kind === 'take-backup') return (await this.#start.take(step)) || (await this.pause(false));
      if (step.kind !== 'read-backup') return undefined;
      if (!(await this.#start.hasBackup(io))) return { kind: 'empty' };
      const restored = step.isWhole ? await this.#start.restore(io) : ({ kind: 'present' } as const);
      return typeof restored === 'string' ? { kind: 'again' } : restored;
    } catch (error) {
      if (!(error instanceof BucketError)) throw error;
      return await this.pause(step.kind === 'take-backup' ? false : ({ kind: 'again' } as const));
    }
  }

  #run({ identity, recovered }: BootResult): void {
    const host = this.#host;
    const owner = new BackupOwner(withQuietRetries(this.io), identity, { usesBackup: () => true, isStrict: true });
    const ownership = {
      get mayBeLost(): boolean {
        return owner.mustLook;
      },
      confirm: (done: (error: undefined) => void): void => void owner.look().then(() => done(undefined)),
    };
    const network = { setPeers: () => {}, send: () => {}, flush: () => {} };
    const { disk, random } = this;
    const io = { ...this.io, disk, random, network, ownership, trace: noTrace, platform: nodePlatform };
    const fail = (error: unknown): void => void (host.failure ??= { error });

    const { driver } = wireDriver({ ...MEMBER_OPTIONS, ...identity }, io, recovered, {
      halted: (reason) => fail(reason instanceof Error ? reason : new Error(reason.message)),
      faulted: fail,
      turnEnded: () => this.#recordSightings(),
      backup: () => this.#running?.backup,
    });
    const { url } = io.archive.bucket;
    const own = { strictOwner: owner, firstTimeline: this.#start.timeline, clusterVersionMax: VERSIONS.highest };
    const backup = new ContinuousBackup(
      { ...identity, ...own, url, destination: url, limits: host.limits },
      io,
      driver,
    );
    this.#running = { driver, owner, backup };
    host.plantBug?.(owner, driver);

    owner.watch(() => {
      host.counts.replaced += 1;
      io.loop.next(() => this.stop('was replaced'));
    });
    void backup.opened?.then(() => {
      this.#isOpen = this.#running !== undefined;
      host.counts.owners += 1;
      this.note(`is open as cluster ${identity.clusterId}, with timeline ${this.#start.timeline}`);
    });
  }
}
