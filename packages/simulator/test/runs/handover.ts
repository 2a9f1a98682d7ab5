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
import { Archive, BackupClaim, BackupOwner, OWNER_TIMES, type OwnerIo, withQuietRetries } from '@quorate/backup';
import { noTrace } from '@quorate/io';
import { nodePlatform } from '@quorate/io/node';
import { MemoryDisk } from '@quorate/io/virtual';
import { type BootStep, type BootStepResult, boot, type ReadBackupResult, ReplicatedState } from '@quorate/replica';
import { FaultyBucket } from '../../src/backups/bucket.js';
import { require } from '../../src/checks/violation.js';
import { failureOf, type RunResult } from '../../src/swarm/run.js';
import { EventLog } from '../../src/world/event-log.js';
import { MemberLoop } from '../../src/world/member-loop.js';
import { SeededRandom, type Stream } from '../../src/world/random.js';
import { EventQueue } from '../../src/world/schedule.js';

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

class Instance {
  hasEnded = false;
  readonly #host: Host;
  readonly #name: string;
  readonly #disk: MemoryDisk;
  readonly #io: OwnerIo;
  readonly #choices: Stream;
  /** The callbacks that wait for the end of a freeze. */
  #frozen: (() => void)[] | undefined;
  #owner: BackupOwner | undefined;
  #clusterId = 0;
  #counter: number;
  #servedAtMs = 0;
  #hasServed: boolean;
  #claim: { readonly claim: BackupClaim; readonly read: Host['backup'] } | undefined;

  /** With `former`, the instance starts on that one's data directory. */
  constructor(host: Host, name: string, former: Instance | undefined) {
    const { schedule } = host;
    this.#host = host;
    this.#name = name;
    const random = host.random.within(name);
    this.#choices = random.stream('choices');
    const diskOptions = { schedule: schedule.after, random: random.stream('disk'), latencyMs: () => 1 };
    this.#disk = former === undefined ? new MemoryDisk(diskOptions) : former.#disk.kill();
    this.#counter = former === undefined ? 0 : former.#counter;
    this.#hasServed = former !== undefined && former.#hasServed;

    const runInProcess = (run: () => void): void => this.#enter(run);
    const bucket = host.bucket.clientOf({ name, isAlive: () => !this.hasEnded, runInProcess });
    const randomBytes = (length: number): Uint8Array => Uint8Array.from({ length }, () => this.#choices.integer(256));
    this.#io = withQuietRetries({
      archive: new Archive({ bucket, keys: [], randomBytes, isInline: true }),
      clock: { nowMs: () => schedule.nowMs },
      wallClock: { dateMs: () => schedule.nowMs, uptimeMs: () => 0 },
      loop: new MemberLoop(schedule, { runInProcess, wake: runInProcess, drawTurnDelayMs: () => 0 }, 1),
    });
    this.#note(former === undefined ? 'starts' : `starts on the directory of ${former.#name}`);
    this.#open(random).catch((error: unknown) => (host.failure ??= { error }));
  }

  get isOpen(): boolean {
    return this.#owner !== undefined && !this.hasEnded;
  }

  /** Gives out a number, as far as the member's driver would. */
  serve(): void {
    const host = this.#host;
    const { nowMs } = host.schedule;
    const owner = this.#owner;
    if (owner === undefined || this.hasEnded || this.#frozen !== undefined) return;
    if (owner.mustLook) {
      require(nowMs - this.#servedAtMs <= STALL_MS_MAX, 'no stall', () => `${this.#name} waits for the bucket`);
      return void owner.look();
    }

    if (!this.#hasServed) {
      const isWhole = host.hasFaults || (host.cleanEnd ?? this.#counter) === this.#counter;
      require(isWhole, 'no loss', () => `${this.#name} has ${this.#counter} instead of ${host.cleanEnd}`);
      host.newest = this.#clusterId;
      host.counts.owners += 1;
    }
    const isOwner = host.hasFaults || host.newest === this.#clusterId;
    require(isOwner, 'one owner', () => `${this.#name} serves after its successor`);
    host.cleanEnd = undefined;
    this.#hasServed = true;
    this.#servedAtMs = nowMs;
    this.#counter += 1;
    if (this.#choices.chance(0.25)) this.#upload();
  }

  stop(): void {
    this.#enter(() => {
      const owner = this.#owner;
      if (owner === undefined) return this.end('stops before it is open');
      this.#owner = undefined;
      this.#upload();
      // An instance that has only just woken up may have been taken for crashed.
      if (this.#host.newest === this.#clusterId && !owner.mustLook) this.#host.cleanEnd = this.#counter;
      void owner.stop(this.#counter).then(() => this.end('has stopped'));
    });
  }

  end(how: string): void {
    this.hasEnded = true;
    this.#note(how);
  }

  freeze(forMs: number): void {
    this.#note(`freezes for ${forMs} ms`);
    this.#frozen ??= [];
    this.#host.schedule.after(forMs, () => this.resume());
  }

  resume(): void {
    const waiting = this.#frozen ?? [];
    this.#frozen = undefined;
    this.#servedAtMs = this.#host.schedule.nowMs;
    for (const run of waiting) this.#enter(run);
  }

  #enter(run: () => void): void {
    if (this.#frozen !== undefined) this.#frozen.push(run);
    else if (!this.hasEnded) run();
  }

  #upload(): void {
    const backup = { clusterId: this.#clusterId, counter: this.#counter };
    if (this.#host.newest === this.#clusterId) this.#host.backup = backup;
  }

  async #open(random: SeededRandom): Promise<void> {
    const self = { name: 'a', peerAddress: '', clientAddress: '', segmentBytes: 16_384, forceNewCluster: false };
    const seams = { disk: this.#disk, platform: nodePlatform, trace: noTrace, random, clock: this.#io.clock };
    const booting = boot({ ...self, bootstrapMode: { kind: 'found' }, restores: true }, seams);
    let step = booting.next();
    while (step.done !== true) step = booting.next(await this.#perform(step.value));

    const { identity } = step.value;
    const owner = new BackupOwner(this.#io, identity, () => true);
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
    this.#note(`is open as cluster ${identity.clusterId}, at ${this.#counter}`);
  }

  async #perform(step: BootStep): Promise<BootStepResult> {
    if (step.kind === 'write') await new Promise<void>((resolve) => step.begin(() => this.#enter(resolve)));
    if (step.kind === 'read-backup') return await this.#read(step.isWhole).catch(() => this.#pause({ kind: 'again' }));
    if (step.kind === 'consult') return { views: new Map(), problems: '' };
    if (step.kind !== 'take-backup') return undefined;
    if (await this.#take(step).catch(() => false)) return true;
    this.#host.counts.lostRaces += 1;
    return await this.#pause(false);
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
    await this.#pause(undefined, this.#choices.pick([100, 100, 2_000, 20_000]));
    const report = { timeline: '', at: '', revision: 0, raisedRevision: 0, keys: 0, advice: '' };
    const ids = { clusterId: read.clusterId, newClusterId: 1 + this.#choices.integer(2 ** 32) };
    return { kind: 'rebuilt', state: new ReplicatedState(nodePlatform), ...ids, report };
  }

  async #take(own: { readonly clusterId: number; readonly memberId: number }): Promise<boolean> {
    const { claim, read } = this.#claim ?? { claim: await BackupClaim.ask(this.#io, {}), read: undefined };
    const isUnchanged = (): Promise<boolean> => Promise.resolve(this.#host.backup === read);
    this.#counter = read?.counter ?? 0;
    return (await claim?.take(own, { formerId: read?.clusterId, isUnchanged })) === true;
  }

  #pause<Result>(result: Result, maxMs: number = 1_000): Promise<Result> {
    return new Promise((resolve) => this.#io.loop.timer(() => resolve(result)).start(this.#choices.between(0, maxMs)));
  }

  #note(text: string): void {
    this.#host.log.note('member', this.#name, text);
  }
}
