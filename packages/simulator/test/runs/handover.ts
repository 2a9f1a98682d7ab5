/**
 * Simulates a host that replaces containers. Each instance runs the real boot sequence, and the real claim and owner of
 * a backup, on a bucket in virtual time. The host starts instances in any number, and stops, kills, freezes and
 * restarts them. A counter stands for the store, and a variable for its uploads.
 *
 * - `one owner`: while the bucket works, an instance serves only if none has begun to serve since it did.
 * - `no loss`: while the bucket works, an instance that follows a clean stop goes on with the next number.
 * - `no stall`: however the bucket fails, a running instance waits for it only for the requests of a look.
 * - `liveness`: once the faults have ended, exactly one instance serves.
 */
import { BackupClaim, BackupOwner, OWNER_TIMES, type OwnerIo, withQuietRetries } from '@quorate/backup';
import { nodePlatform } from '@quorate/io/node';
import { type BootStep, type BootStepResult, type ReadBackupResult, ReplicatedState } from '@quorate/replica';
import { FaultyBucket } from '../../src/backups/bucket.js';
import { require } from '../../src/checks/violation.js';
import { failureOf, type RunResult } from '../../src/swarm/run.js';
import { EventLog } from '../../src/world/event-log.js';
import { SeededRandom, type Stream } from '../../src/world/random.js';
import { EventQueue } from '../../src/world/schedule.js';
import { Container } from './container.js';

const STEP_MS = 250;
const STORM_MS = 180_000;
const SETTLE_MS = 120_000;
const INSTANCES_MAX = 3;
/** A look has up to five requests in a row, and a freeze may make it too old to count. */
const STALL_MS_MAX = 6 * OWNER_TIMES.patienceMs;
const ACTIONS = ['start', 'start', 'start two', 'stop', 'stop', 'kill', 'restart', 'freeze'] as const;

export interface HandoverResult extends Pick<RunResult, 'failure' | 'lines'> {
  readonly counts: Readonly<Record<'owners' | 'lostRaces' | 'replaced', number>>;
}

/** `plantBug` may change each owner, to show that the rules can fail. */
export async function runHandovers(
  seed: number,
  linesMax: number = 0,
  plantBug?: (owner: BackupOwner) => void,
): Promise<HandoverResult> {
  const host = new Host(seed, linesMax, plantBug);
  const failure = await host.run().then(() => undefined, failureOf);
  return { failure, lines: host.log.lines(), counts: host.counts };
}

class Host {
  readonly schedule = new EventQueue();
  readonly random: SeededRandom;
  readonly log: EventLog;
  readonly bucket: FaultyBucket;
  readonly plantBug: ((owner: BackupOwner) => void) | undefined;
  readonly counts = { owners: 0, lostRaces: 0, replaced: 0 };
  /** Whether the bucket fails. It does in every third run, until the storm ends. */
  isInjectingFaults: boolean;
  /** The state that a restore would find. Each upload replaces the object. */
  backup: { readonly clusterId: number; readonly counter: number } | undefined;
  /** The cluster that was the last to begin serving. */
  newest = 0;
  /** The last number of that cluster, if it has stopped cleanly. */
  cleanEnd: number | undefined;
  failure: { readonly error: unknown } | undefined;
  readonly hasFaults: boolean;
  readonly #choices: Stream;
  #instances: Instance[] = [];
  #started = 0;

  constructor(seed: number, linesMax: number, plantBug: Host['plantBug']) {
    this.random = new SeededRandom(seed);
    this.log = new EventLog({ linesMax, nowMs: () => this.schedule.nowMs });
    this.plantBug = plantBug;
    this.hasFaults = seed % 3 === 0;
    this.isInjectingFaults = this.hasFaults;
    this.#choices = this.random.stream('host');
    this.bucket = new FaultyBucket(this, 1_000, () => {});
  }

  async run(): Promise<void> {
    this.#act('start two');
    while (this.schedule.nowMs < STORM_MS) {
      await this.#pass(this.#choices.pick([STEP_MS, 1_000, 4_000, 20_000]));
      this.#act(this.#choices.pick(ACTIONS));
    }
    this.isInjectingFaults = false;
    for (const instance of this.#instances) instance.resume();
    this.#start();
    await this.#pass(SETTLE_MS);
    // After an outage, two stores may have begun without a note. The next deployment ends both.
    if (this.hasFaults) {
      for (const instance of this.#instances) instance.stop();
      this.#start();
      await this.#pass(SETTLE_MS);
    }
    const serving = this.#instances.filter(({ isOpen }) => isOpen);
    require(serving.length === 1, 'liveness', () => `${serving.length} instances serve`);
  }

  #act(action: (typeof ACTIONS)[number]): void {
    const open = this.#instances.find(({ isOpen }) => isOpen);
    const victim = this.#choices.chance(0.7) ? open : this.#instances.at(-1);
    if (action === 'stop') victim?.stop();
    if (action === 'freeze') victim?.freeze(this.#choices.pick([2_000, 9_000, 14_000, 16_000, 40_000]));
    if (action === 'kill' || action === 'restart') victim?.end('is killed');
    if (action === 'restart' && victim !== undefined) this.#start(victim);
    if (action === 'start' || action === 'start two') {
      for (let count = action === 'start' ? 1 : 2; count > 0; count -= 1) {
        if (this.#instances.length < INSTANCES_MAX) this.#start();
      }
    }
  }

  #start(former?: Instance): void {
    this.#started += 1;
    this.#instances.push(new Instance(this, `i${this.#started}`, former));
  }

  async #pass(forMs: number): Promise<void> {
    const { schedule } = this;
    for (const endMs = schedule.nowMs + forMs; schedule.nowMs < endMs; ) {
      const stepEndMs = schedule.nowMs + STEP_MS;
      do await new Promise(setImmediate);
      while (schedule.next(stepEndMs));
      if (this.failure !== undefined) throw this.failure.error;
      this.#instances = this.#instances.filter(({ hasEnded }) => !hasEnded);
      for (const instance of this.#instances) instance.serve();
    }
  }
}

class Instance extends Container {
  readonly #host: Host;
  readonly #io: OwnerIo = withQuietRetries(this.io);
  #owner: BackupOwner | undefined;
  #clusterId = 0;
  #counter: number;
  #servedAtMs = 0;
  #hasServed: boolean;
  #claim: { readonly claim: BackupClaim; readonly read: Host['backup'] } | undefined;

  /** With `former`, the instance starts on that one's data directory. */
  constructor(host: Host, name: string, former: Instance | undefined) {
    super(host, name, 'lasting', former);
    this.#host = host;
    this.#counter = former === undefined ? 0 : former.#counter;
    this.#hasServed = former !== undefined && former.#hasServed;
    this.#open().catch((error: unknown) => (host.failure ??= { error }));
  }

  get isOpen(): boolean {
    return this.#owner !== undefined && !this.hasEnded;
  }

  /** Gives out a number, as far as the member's driver would. */
  serve(): void {
    const host = this.#host;
    const { nowMs } = host.schedule;
    const owner = this.#owner;
    if (owner === undefined || this.hasEnded || this.isFrozen) return;
    if (owner.mustLook) {
      require(nowMs - this.#servedAtMs <= STALL_MS_MAX, 'no stall', () => `${this.name} waits for the bucket`);
      return void owner.look();
    }

    if (!this.#hasServed) {
      const isWhole = host.hasFaults || (host.cleanEnd ?? this.#counter) === this.#counter;
      require(isWhole, 'no loss', () => `${this.name} has ${this.#counter} instead of ${host.cleanEnd}`);
      host.newest = this.#clusterId;
      host.counts.owners += 1;
    }
    const isOwner = host.hasFaults || host.newest === this.#clusterId;
    require(isOwner, 'one owner', () => `${this.name} serves after its successor`);
    host.cleanEnd = undefined;
    this.#hasServed = true;
    this.#servedAtMs = nowMs;
    this.#counter += 1;
    if (this.choices.chance(0.25)) this.#upload();
  }

  stop(): void {
    this.enter(() => {
      const owner = this.#owner;
      if (owner === undefined) return this.end('stops before it is open');
      this.#owner = undefined;
      this.#upload();
      // An instance that has only just woken up may have been taken for crashed.
      if (this.#host.newest === this.#clusterId && !owner.mustLook) this.#host.cleanEnd = this.#counter;
      void owner.stop(this.#counter).then(() => this.end('has stopped'));
    });
  }

  override resume(): void {
    this.#servedAtMs = this.#host.schedule.nowMs;
    super.resume();
  }

  #upload(): void {
    const backup = { clusterId: this.#clusterId, counter: this.#counter };
    if (this.#host.newest === this.#clusterId) this.#host.backup = backup;
  }

  async #open(): Promise<void> {
    const { identity } = await this.boot((step) => this.#perform(step));
    const owner = new BackupOwner(this.#io, identity, { usesBackup: () => true });
    this.#host.plantBug?.(owner);
    const onReplaced = (): void => {
      this.#host.counts.replaced += 1;
      this.#owner = undefined;
      void owner.stop().then(() => this.end('was replaced'));
    };
    await owner.look();
    if (owner.isReplaced) return onReplaced();
    owner.watch(onReplaced);
    this.#clusterId = identity.clusterId;
    this.#servedAtMs = this.#host.schedule.nowMs;
    this.#owner = owner;
    this.note(`is open as cluster ${identity.clusterId}, at ${this.#counter}`);
  }

  async #perform(step: BootStep): Promise<BootStepResult> {
    if (step.kind === 'read-backup') return await this.#read(step.isWhole).catch(() => this.pause({ kind: 'again' }));
    if (step.kind !== 'take-backup') return undefined;
    if (await this.#take(step).catch(() => false)) return true;
    this.#host.counts.lostRaces += 1;
    return await this.pause(false);
  }

  /** Imitates the member's reader of the backup (member/src/member/backup/latest-backup.ts). */
  async #read(isWhole: boolean): Promise<ReadBackupResult> {
    this.#claim = undefined;
    if (!isWhole) return { kind: this.#host.backup === undefined ? 'empty' : 'present' };
    const claim = await BackupClaim.ask(this.#io, {});
    const read = this.#host.backup;
    if (claim === undefined || read === undefined) return { kind: 'again' };
    this.#claim = { claim, read };
    // A large backup takes long enough for a whole run to come and go.
    await this.pause(undefined, this.choices.pick([100, 100, 2_000, 20_000]));
    const report = { timeline: '', at: '', revision: 0, raisedRevision: 0, keys: 0, advice: '' };
    const ids = { clusterId: read.clusterId, newClusterId: 1 + this.choices.integer(2 ** 32) };
    return { kind: 'rebuilt', state: new ReplicatedState(nodePlatform), ...ids, report };
  }

  async #take(own: { readonly clusterId: number; readonly memberId: number }): Promise<boolean> {
    const { claim, read } = this.#claim ?? { claim: await BackupClaim.ask(this.#io, {}), read: undefined };
    const isUnchanged = (): Promise<boolean> => Promise.resolve(this.#host.backup === read);
    this.#counter = read?.counter ?? 0;
    return (await claim?.take(own, { formerIds: read ? [read.clusterId] : [], isUnchanged })) === true;
  }
}
