/** One process on a host that replaces containers: its disk, clocks and bucket in virtual time, and its freezes. */
import { Archive, type OwnerIo } from '@quorate/backup';
import { type EventLoop, noTrace } from '@quorate/io';
import { nodePlatform } from '@quorate/io/node';
import { MemoryDisk } from '@quorate/io/virtual';
import { type BootResult, type BootStep, type BootStepResult, boot } from '@quorate/replica';
import type { FaultyBucket } from '../../src/backups/bucket.js';
import type { EventLog } from '../../src/world/event-log.js';
import { MemberLoop } from '../../src/world/member-loop.js';
import type { SeededRandom, Stream } from '../../src/world/random.js';
import type { EventQueue } from '../../src/world/schedule.js';

export interface ContainerHost {
  readonly schedule: EventQueue;
  readonly random: SeededRandom;
  readonly log: EventLog;
  readonly bucket: FaultyBucket;
}

export abstract class Container {
  hasEnded = false;
  /** While true, the process's requests never reach the bucket. */
  isCutOff = false;
  readonly name: string;
  protected readonly disk: MemoryDisk;
  protected readonly random: SeededRandom;
  protected readonly choices: Stream;
  /** Its archive does not retry. */
  protected readonly io: OwnerIo & { readonly loop: EventLoop };
  readonly #host: ContainerHost;
  /** The callbacks that wait for the end of a freeze. */
  #frozen: (() => void)[] | undefined;

  /** With `former`, the process starts on that one's data directory. Only a lasting disk works on during a freeze. */
  constructor(host: ContainerHost, name: string, disk: 'lasting' | 'temporary', former?: Container) {
    const { schedule } = host;
    this.#host = host;
    this.name = name;
    this.random = host.random.within(name);
    this.choices = this.random.stream('choices');
    const runInProcess = (run: () => void): void => this.enter(run);
    const afterDisk = (delayMs: number, run: () => void): void => schedule.after(delayMs, () => runInProcess(run));
    const diskOptions = { random: this.random.stream('disk'), latencyMs: () => 1 };
    this.disk =
      former?.disk.kill() ??
      new MemoryDisk({ ...diskOptions, schedule: disk === 'lasting' ? schedule.after : afterDisk });

    const bucket = host.bucket.clientOf({ name, isAlive: () => !this.hasEnded && !this.isCutOff, runInProcess });
    const randomBytes = (length: number): Uint8Array => Uint8Array.from({ length }, () => this.choices.integer(256));
    this.io = {
      archive: new Archive({ bucket, keys: [], randomBytes, isInline: true }),
      clock: { nowMs: () => schedule.nowMs },
      wallClock: { dateMs: () => Date.UTC(2027, 0) + schedule.nowMs, uptimeMs: () => 0 },
      loop: new MemberLoop(schedule, { runInProcess, wake: runInProcess, drawTurnDelayMs: () => 0 }, 1),
    };
    this.note(former === undefined ? 'starts' : `starts on the directory of ${former.name}`);
  }

  get isFrozen(): boolean {
    return this.#frozen !== undefined;
  }

  end(how: string): void {
    this.hasEnded = true;
    this.note(how);
  }

  freeze(forMs: number): void {
    this.note(`freezes for ${forMs} ms`);
    this.#frozen ??= [];
    this.#host.schedule.after(forMs, () => this.resume());
  }

  resume(): void {
    const waiting = this.#frozen ?? [];
    this.#frozen = undefined;
    for (const run of waiting) this.enter(run);
  }

  protected enter(run: () => void): void {
    if (this.#frozen !== undefined) this.#frozen.push(run);
    else if (!this.hasEnded) run();
  }

  /** Runs the real boot sequence of a lone member that restores. `perform` does the steps that need the bucket. */
  protected async boot(perform: (step: BootStep) => Promise<BootStepResult>): Promise<BootResult> {
    const self = { name: 'a', peerAddress: '', clientAddress: '', segmentBytes: 16_384, forceNewCluster: false };
    const io = { disk: this.disk, platform: nodePlatform, trace: noTrace, random: this.random, clock: this.io.clock };
    const booting = boot({ ...self, bootstrapMode: { kind: 'found' }, restores: true }, io);
    for (let step = booting.next(); ; ) {
      if (step.done === true) return step.value;
      const { value } = step;
      if (value.kind === 'write') await new Promise<void>((resolve) => value.begin(() => this.enter(resolve)));
      step = booting.next(value.kind === 'consult' ? { views: new Map(), problems: '' } : await perform(value));
    }
  }

  protected pause<Result>(result: Result, maxMs: number = 1_000): Promise<Result> {
    return new Promise((resolve) => this.io.loop.timer(() => resolve(result)).start(this.choices.between(0, maxMs)));
  }

  protected note(text: string): void {
    this.#host.log.note('member', this.name, text);
  }
}
