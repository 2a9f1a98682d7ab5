/**
 * A bucket in virtual time. During fault injection it delays requests, fails them, loses their responses, and is
 * sometimes down or full for a while. In some runs it refuses every overwrite, even after faults stop.
 */
import { BucketError, MemoryBucket } from '@quorate/backup';
import type { Stream } from '../world/random.js';
import type { World } from '../world/world.js';

/** One process that uses the bucket. */
export interface BucketUser {
  readonly name: string;
  /** False once the process has ended. Its requests in flight still arrive. */
  isAlive(): boolean;
  /** Delivers a response to the process. */
  runInProcess(run: () => void): void;
}

type BucketDependencies = Pick<World, 'random' | 'schedule' | 'log' | 'isInjectingFaults'>;

export class FaultyBucket {
  readonly files: Map<string, Uint8Array> = new Map();
  /** Number of requests by outcome. A request whose response is lost counts as unknown. */
  readonly counts: { ok: number; rejected: number; unknown: number } = { ok: 0, rejected: 0, unknown: 0 };
  readonly #world: BucketDependencies;
  readonly #random: Stream;
  readonly #periodMs: number;
  readonly #failChance: number;
  readonly #lateChance: number;
  readonly #outageChance: number;
  readonly #onOverwrite: (name: string) => void;
  readonly #refusesOverwrites: boolean;
  readonly #noSpaceChance: number;
  /** The error kind of a full bucket. Some services report a server error, others a client error. */
  readonly #noSpaceErrorKind: 'unavailable' | 'denied';
  #downUntilMs = 0;
  /** A temporary storage quota. While it applies, only deletions free up space. */
  #quota = { bytes: 0, untilMs: 0 };

  /** `periodMs` is the upload interval. All delays are proportional to it. */
  constructor(world: BucketDependencies, periodMs: number, onOverwrite: (name: string) => void) {
    const random = world.random.stream('bucket');
    this.#world = world;
    this.#random = random;
    this.#periodMs = periodMs;
    this.#onOverwrite = onOverwrite;
    this.#failChance = random.pick([0, 0.02, 0.15]);
    this.#lateChance = random.pick([0, 0.02, 0.1]);
    this.#outageChance = random.pick([0, 0.005, 0.02]);
    this.#refusesOverwrites = random.chance(0.3);
    this.#noSpaceChance = random.pick([0, 0, 0.03]);
    this.#noSpaceErrorKind = random.pick(['unavailable', 'denied'] as const);
  }

  clientOf(user: BucketUser): MemoryBucket {
    const client = new MemoryBucket(this.files);
    client.intercept = (operation, name, perform) =>
      new Promise((resolve, reject) => {
        if (!user.isAlive()) return;
        const fail = (): void => reject(new BucketError('unavailable', `${operation} ${name} failed`));
        this.#world.schedule.after(this.#drawDelayMs(), () => {
          const isFull = operation === 'put' && this.#isFull();
          const isLocked = operation === 'put' && this.#refusesOverwrites && this.files.has(name);
          const outcome = isFull ? 'rejected' : this.#drawOutcome();
          this.counts[outcome] += 1;
          this.#world.log.note(
            'client',
            user.name,
            `bucket: ${operation} ${name}: ${isFull ? 'full' : isLocked ? 'locked' : outcome}`,
          );

          let respond = fail;
          try {
            const result = outcome === 'rejected' ? undefined : { value: perform() };
            if (outcome === 'ok' && result !== undefined) respond = () => resolve(result.value);
          } catch (error) {
            respond = () => reject(error);
            // Two leaders may both find a timeline's record missing and write it. Either record is valid.
            if (!name.startsWith('timelines/')) this.#onOverwrite(name);
          }
          if (isLocked) respond = () => reject(new BucketError('denied', `${name} is locked`));
          if (isFull) {
            respond = () => reject(new BucketError(this.#noSpaceErrorKind, `cannot write ${name}: the bucket is full`));
          }

          const isSilent = outcome !== 'ok' && this.#random.chance(0.3);
          if (!isSilent) this.#world.schedule.after(this.#drawDelayMs(), () => user.runInProcess(respond));
        });
      });
    return client;
  }

  #isFull(): boolean {
    const { isInjectingFaults, schedule } = this.#world;
    if (!isInjectingFaults) return false;
    const usedBytes = (): number => [...this.files.values()].reduce((sum, { length }) => sum + length, 0);
    if (schedule.nowMs >= this.#quota.untilMs && this.#random.chance(this.#noSpaceChance)) {
      this.#quota = { bytes: usedBytes(), untilMs: schedule.nowMs + this.#periodMs * this.#random.between(10, 80) };
    }
    return schedule.nowMs < this.#quota.untilMs && usedBytes() >= this.#quota.bytes;
  }

  /** A late request may arrive after its retry, and after the files of the next leader. */
  #drawDelayMs(): number {
    const isLate = this.#world.isInjectingFaults && this.#random.chance(this.#lateChance);
    return this.#periodMs * this.#random.between(0, isLate ? 12 : 0.1);
  }

  #drawOutcome(): 'ok' | 'rejected' | 'unknown' {
    const { isInjectingFaults, schedule } = this.#world;
    const random = this.#random;
    if (!isInjectingFaults) return 'ok';
    if (random.chance(this.#outageChance)) this.#downUntilMs = schedule.nowMs + this.#periodMs * random.between(2, 20);
    if (schedule.nowMs < this.#downUntilMs || random.chance(this.#failChance)) return 'rejected';
    return random.chance(this.#failChance) ? 'unknown' : 'ok';
  }
}
