/**
 * Creates the RetryingCallers of a run with sessions, and stresses write deduplication with late duplicates, wall-clock jumps, changes of
 * authentication, and a flood of sessions with large results.
 */
import { type AuthChange, type Command, encodeCommand, putOf, ROOT, rangeOf, SYSTEM } from '@quorate/store';
import { SINCE } from '@quorate/store/model/features';
import type { AppliedOnce } from '../../checks/applied-once.js';
import type { Stream } from '../../world/random.js';
import type { World } from '../../world/world.js';
import { deliver, RetryingCaller } from './caller.js';

/** Sizes of wall-clock jumps in milliseconds. Most exceed a session's lifetime. */
const JUMPS_MS: readonly number[] = [240_000, 660_000, 660_000, 7_200_000];
/** Half of the late duplicates are picked from this many most recent abandoned attempts, whose results the store may still have. */
const RECENT = 4;
/** A burst of short-lived sessions. Each write's result is about 50 KB, and together they exceed the store's capacity for sessions. */
const FLOOD = { writers: 40, writesEach: 7, valueBytes: 1_000, reads: 50, firstClient: 200 } as const;
const ROOT_CHANGES: readonly AuthChange[] = [
  { change: 'add-user', user: ROOT, passwordHash: 'x' },
  { change: 'grant-role', user: ROOT, role: ROOT },
];

export class SessionWork {
  readonly #world: World;
  readonly #once: AppliedOnce;
  readonly #random: Stream;
  readonly #strays: Command[] = [];
  /** Several clients share a process, so that a session has several writes in flight. */
  readonly #processes: readonly RetryingCaller[];
  /** The caller shared by the clients that send no request ids. */
  readonly plain: RetryingCaller;

  constructor(world: World, once: AppliedOnce) {
    this.#world = world;
    this.#once = once;
    this.#random = world.random.stream('sessions');
    this.plain = this.#caller('plain', false);
    this.#processes = Array.from({ length: this.#random.pick([1, 2, 4]) }, (_, i) => this.#caller(`${i}`, true));
  }

  #caller(name: string, isNumbered: boolean): RetryingCaller {
    return new RetryingCaller(this.#world, { name, isNumbered, strayed: (command) => this.#strays.push(command) });
  }

  /** Picks a random RetryingCaller for a new client. */
  draw(): RetryingCaller {
    return this.#random.chance(this.#world.scenario.numbering ?? 0) ? this.#random.pick(this.#processes) : this.plain;
  }

  start(): void {
    const { stormMs, thinkMs, dateJumps = 0, authChanges = 0, isFlooded } = this.#world.scenario;
    this.#every(2 * thinkMs + stormMs / 200, () => this.#duplicate());
    if (dateJumps > 0) this.#every(stormMs / dateJumps, () => this.#jump());
    if (authChanges > 0) this.#every(stormMs / authChanges, () => this.#changeAuth());
    if (isFlooded === true) for (let i = 0; i < FLOOD.writers; i += 1) this.#flood(FLOOD.firstClient + i, 0);
  }

  /** Counts an upgrade to the first version with request ids, if clients used the cluster both before and after it. */
  end(): void {
    const { counts } = this.#once;
    const isUpgraded = this.#world.scenario.upgradeFrom === SINCE.sessions - 1;
    if (isUpgraded && counts['tickets unsupported'] && counts['repetitions recognised'])
      this.#once.count('upgrades to tickets');
  }

  /** Repeats `act` during fault injection, `meanMs` apart on average. */
  #every(meanMs: number, act: () => void): void {
    this.#world.schedule.after(this.#random.between(0, 2 * meanMs), () => {
      if (!this.#world.isStorm) return;
      act();
      this.#every(meanMs, act);
    });
  }

  #duplicate(): void {
    const { length } = this.#strays;
    const member = this.#random.pick(this.#world.members);
    if (length === 0 || member.replica === undefined) return;
    const back = this.#random.integer(this.#random.chance(0.5) ? Math.min(RECENT, length) : length);
    this.#once.count('late duplicates');
    deliver(this.#world, member, this.#strays[length - 1 - back] as Command, () => {});
  }

  #jump(): void {
    const jumpMs = this.#random.pick(JUMPS_MS);
    this.#world.jumpedMs += jumpMs;
    this.#world.log.note('check', '', `all dates jump by ${jumpMs} ms`);
  }

  /** Enables or disables authentication. Adding root again is refused, which does no harm. */
  #changeAuth(): void {
    const { leader, platform } = this.#world;
    const auth = leader?.replica?.state.store.auth;
    if (leader === undefined || auth === undefined) return;
    const changes: readonly AuthChange[] = auth.isEnabled
      ? [{ change: 'disable' }]
      : [...ROOT_CHANGES, { change: 'enable', tokenKey: Uint8Array.of(1) }];
    for (const change of changes) {
      const command = { operation: { kind: 'auth', ...change }, limits: undefined, author: SYSTEM } as const;
      leader.execute(encodeCommand(platform, command), () => {});
    }
  }

  /** Runs one short-lived program after another. Each leaves a session behind. */
  #flood(client: number, written: number): void {
    const { schedule, scenario, members } = this.#world;
    schedule.after(this.#random.between(0, scenario.stormMs / FLOOD.writesEach / 2), () => {
      const { leader, isStorm } = this.#world;
      if (!isStorm || written === FLOOD.writesEach) return;
      const reads = Array.from({ length: FLOOD.reads }, () => rangeOf('flood', undefined));
      const success = [putOf('flood', new Uint8Array(FLOOD.valueBytes).fill(0x78)), ...reads];
      const caller = this.#caller(`${client}.${written}`, true);
      caller.ask(
        leader ?? this.#random.pick(members),
        client,
        { kind: 'txn', compares: [], success, failure: [] },
        (result) => this.#flood(client, result.ok ? written + 1 : written),
      );
    });
  }
}
