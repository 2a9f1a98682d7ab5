/**
 * Checks that members execute a command if and only if the user who sent it has permission at the command's log index.
 * Violations are reported under the rule name `rights`.
 *
 * The model keeps users and roles in plain lists and checks permissions key by key. It applies the committed log to
 * StoreModel, skipping unauthorized commands. A member that decides differently ends up with a different revision or
 * different keys.
 *
 * The rule `denied answer` covers reads: no caller gets a response that the committed permissions deny [P1].
 */

import type { Entry, MemberId } from '@quorate/raft';
import { containsCommand, decodeVersionEntry, type ReplicatedState } from '@quorate/replica';
import {
  type AuthOperation,
  type Command,
  decodeCommand,
  type KeyRange,
  type Operation,
  type Permission,
  type Platform,
  ROOT,
  rangeOf,
  SYSTEM,
  TXN_OPERATIONS_MAX,
} from '@quorate/state-machine';
import { comparable } from '@quorate/state-machine/reference/model-format';
import { StoreModel } from '@quorate/state-machine/reference/store-model';
import { stringify } from '../../../src/checks/requests.js';
import { require } from '../../../src/checks/violation.js';

export const RIGHTS = 'rights';
const DENIED_ANSWER = 'denied answer';
/** The keys and range bounds used in runs with authentication. */
export const AUTH_KEYS = ['a', 'b', 'c', 'd', 'e', 'f'] as const;
/**
 * The keys that the model tests to decide whether permissions cover a range: each key in AUTH_KEYS, plus that key with
 * a zero byte appended. Ranges are bounded by AUTH_KEYS, so one key such as 'a\0' represents all keys between 'a' and
 * 'b'.
 */
const POINTS = AUTH_KEYS.flatMap((key) => [key, `${key}\0`]);

/** The permissions of each user at one log index. Undefined while authentication is disabled. */
type Grants = ReadonlyMap<string, readonly Permission[]> | undefined;

/** A read that a member has answered. */
export interface AnsweredRead {
  readonly member: string;
  /** Undefined for the anonymous caller. Never root, who may read everything. */
  readonly user: string | undefined;
  readonly operation: Operation;
  /** Index of the state that answered. */
  readonly appliedIndex: number;
  /** Index of the last entry that the response had to respect. */
  readonly knownIndex: number;
}

interface AuthAtIndex {
  readonly grants: Grants;
  readonly revision: number;
  readonly authRevision: number;
  readonly why: string;
}

export class AuthModel {
  readonly #platform: Platform;
  readonly #store = new StoreModel(TXN_OPERATIONS_MAX);
  readonly #users = new Map<string, Set<string>>();
  readonly #roles = new Map<string, Permission[]>();
  readonly #waiting = new Map<number, Entry>();
  /** The model's revisions after each entry, by log index. */
  readonly #marks: (AuthAtIndex | undefined)[] = [];
  /** Answered reads that wait for the model to reach their index. */
  readonly #reads: AnsweredRead[] = [];
  #grants: Grants;
  #isEnabled = false;
  #authRevision = 1;
  #index = 0;
  /** Counts the user commands that the model permitted or refused while authentication was enabled. */
  readonly counts = { permitted: 0, refused: 0 };

  constructor(platform: Platform) {
    this.#platform = platform;
  }

  /** Feeds a committed entry to the model. Call it once per entry; entries may arrive out of order. */
  decided(entry: Entry): void {
    this.#waiting.set(entry.index, entry);
    for (let next = this.#waiting.get(this.#index + 1); next !== undefined; next = this.#waiting.get(this.#index + 1)) {
      this.#waiting.delete(next.index);
      this.#index = next.index;
      this.#apply(next);
    }
    for (const read of this.#reads.splice(0)) this.answered(read);
  }

  /**
   * Checks that the caller of a read had the permission, on the state that answered or on the later state that the
   * member had to know.
   */
  answered(read: AnsweredRead): void {
    const { member, user, operation, appliedIndex, knownIndex } = read;
    const index = Math.max(appliedIndex, knownIndex);
    if (index > this.#index) {
      this.#reads.push(read);
      return;
    }
    const grants = this.#marks[index]?.grants;
    const permissions = user === undefined ? undefined : grants?.get(user);
    const isPermitted = grants === undefined || (permissions !== undefined && mayOperate(permissions, operation));
    require(isPermitted, DENIED_ANSWER, () =>
      `${member} answered ${stringify(operation)} for ${user ?? 'nobody'} at entry ${appliedIndex}, which entry ${index} denies`);
  }

  #apply({ index, type, data }: Entry): void {
    let why = 'no command';
    this.#store.clusterVersion = (type === 'normal' && decodeVersionEntry(data)) || this.#store.clusterVersion;
    if (type === 'normal' && containsCommand(data)) {
      const command = decodeCommand(this.#platform, data);
      const isPermitted = this.#mayCommand(command);
      if (command.author !== SYSTEM && this.#isEnabled) this.counts[isPermitted ? 'permitted' : 'refused'] += 1;
      why = `${stringify(command)} ${isPermitted ? 'has' : 'lacks'} the right`;
      const { operation } = command;
      if (!isPermitted) why += `: ${stringify([...this.#users].map(([user, roles]) => [user, ...roles]))}`;
      else if (operation.kind === 'auth') this.#change(operation);
      else this.#store.apply(command);
    }
    this.#marks[index] = {
      grants: this.#grants,
      revision: this.#store.revision,
      authRevision: this.#authRevision,
      why,
    };
  }

  /** Checks that a member's store revision and auth revision match the model's at the same log index. */
  position(id: MemberId, { position, store }: ReplicatedState): void {
    const mark = this.#marks[position.index];
    const isSame =
      mark === undefined || (mark.revision === store.revision && mark.authRevision === store.auth.revision);
    require(isSame, RIGHTS, () => {
      const found = `revision ${store.revision}, auth revision ${store.auth.revision}`;
      const expected = `${mark?.revision}, ${mark?.authRevision}`;
      return `member ${id} is at ${found} after entry ${position.index}, the model at ${expected}; ${mark?.why}`;
    });
  }

  /** Checks that a member has applied the whole log and holds the same keys as the model. */
  state(name: string, { position, store }: ReplicatedState): void {
    require(position.index === this.#index, RIGHTS, () => `${name} is not at the end of the log`);
    const everything = rangeOf('\0', '\0');
    const found = comparable(store.range(everything));
    const expected = this.#store.range(everything);
    require(stringify(found) === stringify(expected), RIGHTS, () =>
      `${name} holds ${stringify(found)}, the model ${stringify(expected)}`);
  }

  #mayCommand({ author, operation }: Command): boolean {
    if (!this.#isEnabled || author === SYSTEM) return true;
    if (author === undefined) return false;
    const roles = this.#users.get(author.user);
    if (roles?.has(ROOT) === true) return operation.kind === 'auth' || author.revision >= this.#authRevision;
    if (author.revision < this.#authRevision || roles === undefined) return false;
    return (
      (operation.kind === 'put' || operation.kind === 'delete' || operation.kind === 'txn') &&
      mayOperate(this.#permissionsOf(roles), operation)
    );
  }

  /**
   * Applies a change to users, roles or other authentication settings. The model skips validation, because every
   * simulated change is either valid or has no effect.
   */
  #change(operation: AuthOperation): void {
    if (this.#changed(operation)) this.#authRevision += 1;
    const users = [...this.#users].map(([user, roles]) => [user, this.#permissionsOf(roles)] as const);
    this.#grants = this.#isEnabled ? new Map(users) : undefined;
  }

  #permissionsOf(roles: ReadonlySet<string>): readonly Permission[] {
    return [...roles].flatMap((role) => this.#roles.get(role) ?? []);
  }

  #changed(operation: AuthOperation): boolean {
    const [users, roles] = [this.#users, this.#roles];
    switch (operation.change) {
      case 'enable':
        this.#isEnabled = true;
        return false;
      case 'disable': {
        const wasEnabled = this.#isEnabled;
        this.#isEnabled = false;
        return wasEnabled;
      }
      case 'rotate-key':
        return this.#isEnabled;
      case 'add-user':
        return !users.has(operation.user) && users.set(operation.user, new Set()).size > 0;
      case 'delete-user':
        return users.delete(operation.user);
      case 'grant-role': {
        const { user, role } = operation;
        const granted = users.get(user);
        const isNew = granted !== undefined && !granted.has(role) && (role === ROOT || roles.has(role));
        if (isNew) granted.add(role);
        return isNew;
      }
      case 'revoke-role':
        return users.get(operation.user)?.delete(operation.role) === true;
      case 'add-role':
        return !roles.has(operation.role) && roles.set(operation.role, []).size > 0;
      case 'delete-role':
        for (const granted of users.values()) if (roles.has(operation.role)) granted.delete(operation.role);
        return roles.delete(operation.role);
      case 'grant-cluster-permission':
      case 'grant-permission': {
        const { role, type, key, rangeEnd } = operation;
        const before = roles.get(role);
        const same = before?.find((one) => one.key === key && one.rangeEnd === rangeEnd);
        if (before === undefined || same?.type === type) return false;
        roles.set(role, [...before.filter((one) => one !== same), { type, key, rangeEnd }]);
        return true;
      }
      case 'revoke-permission': {
        const { role, key, rangeEnd } = operation;
        const before = roles.get(role);
        const left = before?.filter((one) => one.key !== key || one.rangeEnd !== rangeEnd);
        if (left === undefined || left.length === before?.length) return false;
        roles.set(role, left);
        return true;
      }
      case 'change-password':
        return users.has(operation.user);
      default:
        return operation satisfies never;
    }
  }
}

function mayOperate(permissions: readonly Permission[], operation: Operation): boolean {
  const may = (type: Permission['type'], range: KeyRange): boolean =>
    POINTS.filter((point) => contains(range, point)).every((point) =>
      permissions.some((one) => (one.type === type || one.type === 'readwrite') && contains(one, point)),
    );
  switch (operation.kind) {
    case 'put': {
      const range = { key: operation.key, rangeEnd: undefined };
      return may('write', range) && (!operation.returnPrevious || may('read', range));
    }
    case 'delete':
      return may('write', operation) && (!operation.returnPrevious || may('read', operation));
    case 'range':
      return may('read', operation);
    case 'txn':
      return (
        operation.compares.every((compare) => may('read', compare)) &&
        [...operation.success, ...operation.failure].every((one) => mayOperate(permissions, one))
      );
    default:
      return operation satisfies never;
  }
}

function contains({ key, rangeEnd }: KeyRange, point: string): boolean {
  return rangeEnd === undefined ? point === key : point >= key && (rangeEnd === '\0' || point < rangeEnd);
}
