/**
 * Clients for runs with authentication: an administrator who changes users, roles and permissions, and writers who act
 * as those users.
 */
import {
  type AuthChange,
  type Author,
  type Command,
  encodeCommand,
  type NamedAuthor,
  type Operation,
  type Permission,
  putOf,
  ROOT,
  type StateMachine,
  SYSTEM,
} from '@quorate/state-machine';
import type { SimulatedMember } from '../../../src/world/member.js';
import type { Stream } from '../../../src/world/random.js';
import type { World } from '../../../src/world/world.js';
import { AUTH_KEYS } from './auth-model.js';

export const USERS = ['anna', 'ben', 'carl'] as const;
const ROLES = ['one', 'two'] as const;
const TYPES = ['read', 'write', 'readwrite'] as const;
const ENDS = [undefined, ...AUTH_KEYS.slice(1), '\0'] as const;

/**
 * Probability that a member proposes a request even though the member's local permission check has failed. The request
 * can still succeed, because a log entry that the member has not applied yet may grant the permission.
 */
const UNJUDGED_CHANCE = 0.3;
/**
 * Probability that the root user is the author of an auth change. Otherwise the author is SYSTEM, meaning the member
 * itself.
 */
const ROOT_CHANCE = 0.3;
/** Probability that a writer or a reader is the anonymous caller. */
export const ANONYMOUS_CHANCE = 0.2;
const SWITCH_CHANCE = 0.1;

/** Initial setup: creates the users and roles, gives every user some permissions, and enables authentication. */
const FIRST_CHANGES: readonly AuthChange[] = [
  { change: 'add-user', user: ROOT, passwordHash: 'x' },
  { change: 'grant-role', user: ROOT, role: ROOT },
  ...USERS.map((user) => ({ change: 'add-user', user, passwordHash: 'x' }) as const),
  ...ROLES.map((role) => ({ change: 'add-role', role }) as const),
  ...ROLES.map((role) => ({ change: 'grant-permission', role, type: 'readwrite', key: 'a', rangeEnd: 'd' }) as const),
  ...USERS.map((user) => ({ change: 'grant-role', user, role: 'one' }) as const),
  { change: 'enable', tokenKey: Uint8Array.of(1) },
];

/** A client that sends commands one at a time, to the member that last responded. */
abstract class Person {
  readonly random: Stream;
  readonly #world: World;
  #member: SimulatedMember | undefined;
  #isStopped = false;
  #request = 0;
  isIdle = true;

  constructor(world: World, name: string) {
    this.#world = world;
    this.random = world.random.stream(name);
  }

  /** Returns the next command, or undefined to send nothing for now. */
  protected abstract next(store: StateMachine): Command | undefined;
  /** Called with the outcome of the command from next(). */
  protected answered(_isDone: boolean): void {}

  start(): void {
    const { schedule, scenario } = this.#world;
    schedule.after(this.random.between(0, 2 * scenario.thinkMs), () => this.#ask());
  }

  stop(): void {
    this.#isStopped = true;
  }

  #ask(): void {
    if (this.#isStopped) return;
    const { schedule, scenario, platform, members } = this.#world;
    if (this.#member === undefined || this.random.chance(SWITCH_CHANCE)) this.#member = this.random.pick(members);
    const member = this.#member;
    const store = member.replica?.state.store;
    const command = store && this.next(store);
    if (command === undefined) {
      this.#member = undefined;
      this.start();
      return;
    }
    this.isIdle = false;
    this.#request += 1;
    const request = this.#request;
    const end = (isDone: boolean): void => {
      if (request !== this.#request || this.isIdle) return;
      this.isIdle = true;
      if (!isDone) this.#member = undefined;
      this.answered(isDone);
      this.start();
    };
    schedule.after(scenario.clientTimeoutMs, () => end(false));
    if (!member.execute(encodeCommand(platform, command), (result) => end(result.ok))) end(false);
  }
}

/** Creates the initial users, then keeps changing permissions at random. */
export class Administrator extends Person {
  #step = 0;

  get isReady(): boolean {
    return this.#step >= FIRST_CHANGES.length;
  }

  protected next(store: StateMachine): Command {
    const change = FIRST_CHANGES[this.#step] ?? this.#draw();
    const isOfRoot = this.isReady && this.random.chance(ROOT_CHANCE);
    const author = isOfRoot ? { user: ROOT, revision: store.auth.revision } : SYSTEM;
    return { operation: { kind: 'auth', ...change }, limits: undefined, author };
  }

  /**
   * Moves on to the next change only after a success. Changes are idempotent, so retrying after an unknown outcome is
   * safe.
   */
  protected override answered(isDone: boolean): void {
    if (isDone) this.#step += 1;
  }

  #draw(): AuthChange {
    const { random } = this;
    const [user, role] = [random.pick(USERS), random.pick(ROLES)];
    const { key, rangeEnd } = drawRange(random);
    const permission: Permission = { type: random.pick(TYPES), key, rangeEnd };
    return random.pick<AuthChange>([
      { change: 'grant-role', user, role },
      { change: 'grant-role', user, role },
      { change: 'revoke-role', user, role },
      { change: 'grant-permission', role, ...permission },
      { change: 'grant-permission', role, ...permission, type: 'readwrite' },
      { change: 'revoke-permission', role, key, rangeEnd },
      { change: 'delete-role', role },
      { change: 'add-role', role },
      { change: 'delete-user', user },
      { change: 'add-user', user, passwordHash: 'x' },
      { change: 'disable' },
      { change: 'enable', tokenKey: Uint8Array.of(2) },
      { change: 'enable', tokenKey: Uint8Array.of(3) },
    ]);
  }
}

/**
 * A client that writes as a random user or anonymously. As in production, the receiving member checks the user's
 * permissions before proposing the command.
 */
export class AuthWriter extends Person {
  readonly #number: number;
  #writes = 0;

  constructor(world: World, number: number) {
    super(world, `writer ${number}`);
    this.#number = number;
  }

  protected next(store: StateMachine): Command | undefined {
    const named: NamedAuthor = { user: this.random.pick(USERS), revision: store.auth.revision };
    const author = this.random.chance(ANONYMOUS_CHANCE) ? undefined : named;
    const operation = this.#draw();
    const isRefused = refuses(store, author, operation) && !this.random.chance(UNJUDGED_CHANCE);
    return isRefused ? undefined : { operation, limits: undefined, author };
  }

  #draw(): Extract<Operation, { readonly kind: 'put' | 'delete' | 'txn' }> {
    const { random } = this;
    this.#writes += 1;
    const value = new TextEncoder().encode(`${this.#number}.${this.#writes}`);
    const put = putOf(random.pick(AUTH_KEYS), value, { returnPrevious: random.chance(0.3) });
    if (random.chance(0.6)) return put;
    const deletion = { kind: 'delete', ...drawRange(random), returnPrevious: random.chance(0.3) } as const;
    if (random.chance(0.3)) return deletion;
    const compare = { ...drawRange(random), target: 'version', result: 'greater', operand: 0 } as const;
    return { kind: 'txn', compares: [compare], success: [put], failure: [deletion] };
  }
}

function refuses(store: StateMachine, author: Author | undefined, operation: Operation): boolean {
  return store.refusalOf(author, operation) !== undefined;
}

/** Returns a random non-empty key range. */
export function drawRange(random: Stream): { readonly key: string; readonly rangeEnd: string | undefined } {
  const key = random.pick(AUTH_KEYS);
  const rangeEnd = random.pick(ENDS);
  return { key, rangeEnd: rangeEnd === undefined || rangeEnd === '\0' || rangeEnd > key ? rangeEnd : undefined };
}
