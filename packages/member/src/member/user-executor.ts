/**
 * Wraps a member's callback interface (MemberExecutor) to enforce one user's permissions, so that a service cannot
 * forget to check them. Every command carries the user's name. Every read takes the permissions and the data from the
 * same state of the store.
 *
 * While authentication is disabled, the wrapper costs one comparison per call.
 */

import { StoreError } from '@quorate/api';
import { nodePlatform } from '@quorate/io/node';
import {
  type Behind,
  type CommandWaiter,
  failureToCatchUp,
  type HistoryRoom,
  type LongListener,
  permissionDenied,
  type Result,
  type StateEncoder,
} from '@quorate/replica';
import {
  type AccessRequest,
  type AuthErrorCode,
  type Author,
  type Command,
  type ErrorResponse,
  encodeCommand,
  type Key,
  type NamedAuthor,
  PlainPutReader,
  type Response,
  type StateMachine,
  SYSTEM,
  tryDecodeCommand,
  withAuthor,
} from '@quorate/state-machine';
import type { LiveOptions } from './arguments/live-options.js';
import { type MemberExecutor, type PutWaiter, type StoreReader, type StoreRights } from './interface/api.js';
import { ForwardingExecutor } from './interface/forwarding-executor.js';
import type { Reports } from './reports/reports.js';

export interface Caller {
  /** The user name in the store's encoding: one char per byte. */
  readonly user: string;
  /**
   * Revision of the users and roles at the time when the caller's JSON Web Token was issued. Undefined for a caller
   * without such a token, for whom the current revision applies.
   */
  readonly revision: number | undefined;
  /**
   * Revision of the password that the caller logged in with. If set, the caller loses all permissions when the password
   * changes.
   */
  readonly passwordRevision?: number | undefined;
  /**
   * The key that signed the caller's token. If set, the caller loses all permissions when the cluster gets another key.
   */
  readonly tokenKey?: Uint8Array | undefined;
}

/**
 * The store methods that services may call. authorizedStore() adds permission checks to the methods that return keys or
 * values.
 */
export type ServedStore = StoreReader &
  Pick<StateMachine, 'walkRange' | 'longQuery' | 'changesOf' | 'browse' | 'leaseKeyCount'> & {
    readonly dates?: StateMachine['dates'] | undefined;
  };

type Done = (result: Result<Response>) => void;

export type LongWaiter = PutWaiter & Pick<CommandWaiter, 'long'>;

/** A member's executor with the additions that Quorate's own servers use. */
export interface ServedExecutor extends MemberExecutor {
  /** Set until the member has caught up once since its start. */
  readonly behind?: Behind | undefined;
  /**
   * The members' reports. They include the keys that clients watch, so the calling service must check
   * permissions. @internal
   */
  readonly reports?: Reports | undefined;
  /** The name of the executor's user, in the store's encoding. @internal */
  readonly user?: string | undefined;
  /** The error of a member that has stopped without its files. It says how to get the data back. @internal */
  readonly fileLoss?: Error | undefined;
  /** The error of a member that has stopped by itself, and awaits no repair. A user's executor lacks it. @internal */
  readonly haltError?: Error | undefined;
  /** Set for a store in a bucket. Names the bucket while calls may be waiting for it. @internal */
  readonly bucketWait?: (() => string | undefined) | undefined;
  /** Returns the milliseconds that close() should get for a last upload that no disk makes up for. @internal */
  readonly lastUploadMs?: (() => number) | undefined;
  /**
   * True once the member has stopped because it differs from the majority, if its next start will repair it. @internal
   */
  readonly awaitsRepair?: boolean | undefined;
  /** Whether the cluster has other members. A user's executor lacks this field. @internal */
  readonly hasPeers?: boolean | undefined;
  /** Returns the ids of the members' data directories, as text. @internal */
  instances?(): string[] | undefined;
  /** Whether the member was added as a voter, and is a learner only until it has caught up. @internal */
  awaitsPromotion?(): boolean | undefined;
  /** Whether the member has applied its own removal, and is about to stop. @internal */
  isRemoved?(): boolean | undefined;
  /**
   * Changes the options that `changes` has. An undefined value restores the default. A user's executor lacks this
   * method. @internal
   */
  configure?(changes: LiveOptions): void;
  /**
   * Like onStop(), for the moment at which a check finds that the member's state differs from the majority's. The
   * member's watchers get no events from then on. @internal
   */
  onQuarantine?(listener: () => void): () => void;
  /**
   * The headroom until `revision` may be compacted, by this member's settings. Undefined if the member never compacts
   * by itself. @internal
   */
  historyRoomOf?(revision: number): HistoryRoom | undefined;
  store(): ServedStore;
  /** `encode` selects another format than Quorate's. */
  snapshot(encode?: StateEncoder): ReturnType<MemberExecutor['snapshot']>;
  /** A large response may go to `long` instead of to `done`. */
  execute(command: Command, done: Done, long?: LongListener): void;
  put(command: Uint8Array, waiter: LongWaiter): void;
}

/**
 * Maximum number of times that a command is proposed. A command is retried if users or roles change while it is in
 * flight.
 */
const PROPOSALS_MAX = 5;

/**
 * Commands for which the store ignores the author's auth revision. An outdated login is therefore not noticed when they
 * are applied.
 */
const ADMIN_COMMAND_KINDS: ReadonlySet<AccessRequest['kind']> = new Set(['auth', 'alarm', 'compact', 'raise-revision']);

function refused(code: AuthErrorCode): ErrorResponse {
  return { kind: 'error', code };
}

export class UserExecutor extends ForwardingExecutor implements ServedExecutor {
  readonly header: MemberExecutor['header'];
  readonly #executor: ServedExecutor;
  readonly #caller: Caller | undefined;
  readonly #isOwner: boolean;
  readonly #store: ServedStore;
  readonly #plainPut = new PlainPutReader(nodePlatform);

  /** `caller` is undefined for an anonymous caller, and SYSTEM for the process that owns the member. */
  constructor(executor: ServedExecutor, caller: Caller | typeof SYSTEM | undefined) {
    super(() => executor);
    this.#executor = executor;
    this.#isOwner = caller === SYSTEM;
    this.#caller = caller === SYSTEM ? undefined : caller;
    this.header = executor.header;
    this.#store = authorizedStore(
      executor,
      (demand) => this.refusalOf(demand),
      () => (this.#areCredentialsStale ? undefined : this.#author),
    );
  }

  refusalOf(demand: AccessRequest, ifCostly?: 'allowed' | 'denied'): AuthErrorCode | undefined {
    return (
      this.#executor.rights().refusalOf(this.#author, demand, ifCostly) ??
      (this.#areCredentialsStale ? 'auth-old' : undefined)
    );
  }

  /**
   * Whether the caller's password or the key of its token has been replaced. The credentials were verified on an
   * earlier state, which may have been far behind.
   */
  get #areCredentialsStale(): boolean {
    const caller = this.#caller;
    const revision = caller?.revision ?? caller?.passwordRevision;
    if (caller === undefined || revision === undefined) return false;
    const { isEnabled, users } = this.#executor.rights().auth;
    return isEnabled && (revision < (users.get(caller.user)?.passwordRevision ?? 0) || this.hasOldKey);
  }

  /**
   * Whether a stream's caller must log in again: its credentials were replaced, or the stream began before
   * authentication was enabled.
   * @internal
   */
  get isOutdated(): boolean {
    return this.#areCredentialsStale || (this.#author === undefined && this.#executor.rights().auth.isEnabled);
  }

  /** Whether the key that signed the caller's token has been replaced. The caller may simply log in again. */
  get hasOldKey(): boolean {
    const { tokenKey } = this.#executor.rights().auth;
    const signedWith = this.#caller?.tokenKey ?? tokenKey;
    return signedWith !== tokenKey && Buffer.compare(signedWith, tokenKey) !== 0;
  }

  /**
   * Catches up, and then checks that the caller may change the membership. The result names the caller for the leader's
   * own check.
   */
  vouch(done: (result: Result<NamedAuthor>) => void): void {
    this.#executor.read('linearizable', (result) => {
      const failure = failureToCatchUp(result);
      if (failure !== undefined) done(failure);
      else if (this.refusalOf({ kind: 'root' }) !== undefined) done(permissionDenied);
      else {
        done({ ok: true, value: { user: this.#caller?.user ?? '', revision: this.#executor.rights().auth.revision } });
      }
    });
  }

  /** Checks a stream's permission again, because users and roles may have changed since the caller authenticated. */
  stillMay(demand: AccessRequest): boolean {
    const { auth } = this.#executor.rights();
    const author = this.#caller === undefined ? this.#author : { user: this.#caller.user, revision: auth.revision };
    return this.#executor.rights().refusalOf(author, demand) === undefined && !this.#areCredentialsStale;
  }

  get #author(): Author | undefined {
    const caller = this.#caller;
    if (caller === undefined) return this.#isOwner ? SYSTEM : undefined;
    return { user: caller.user, revision: caller.revision ?? this.#executor.rights().auth.revision };
  }

  execute(command: Command, done: Done, long?: LongListener): void {
    if (!this.#isOwner && !this.#executor.rights().auth.isEnabled) {
      this.#executor.execute(command, done, long);
      return;
    }
    // Encode now, because the caller may reuse the command's buffers after this call returns. The permission check may
    // still run later on the original command, which is safe because the check does not read the command's values.
    const encoded = encodeCommand(nodePlatform, command);
    this.#proposeIfPermitted(command.operation, encoded, {
      put: (revision) => done({ ok: true, value: { kind: 'put', revision, previous: undefined } }),
      done,
      long,
    });
  }

  put(command: Uint8Array, waiter: LongWaiter): void {
    if (this.#isOwner) {
      this.#propose(command, waiter, 1);
      return;
    }
    const demand = this.#executor.rights().auth.isEnabled ? this.#accessRequestIn(command) : undefined;
    if (demand === undefined) {
      // Pass the command on without a user name. If authentication is enabled by the time the command is applied, the
      // store rejects the command as anonymous.
      this.#executor.put(command, waiter);
      return;
    }
    this.#proposeIfPermitted(demand, command, waiter);
  }

  #accessRequestIn(command: Uint8Array): AccessRequest | undefined {
    return (this.#plainPut.read(command, 0, command.length) ?? tryDecodeCommand(nodePlatform, command))?.operation;
  }

  /**
   * Checks permissions before proposing, to keep denied commands out of the log. A denial may be out of date, because
   * this member may not have applied a recent grant yet. So after a denial, this method catches up with a linearizable
   * read and checks again. A lease with many keys and no cached result is left to the check on apply, because nothing
   * limits the rate of the checks here.
   */
  #proposeIfPermitted(demand: AccessRequest, command: Uint8Array, waiter: LongWaiter): void {
    const mustCatchUp = this.#caller !== undefined && ADMIN_COMMAND_KINDS.has(demand.kind);
    if (!mustCatchUp && this.refusalOf(demand, 'allowed') === undefined) {
      this.#propose(command, waiter, 1);
      return;
    }
    this.#executor.read('linearizable', (result) => {
      const code = this.refusalOf(demand, 'allowed');
      if (!result.ok && (demand.kind !== 'alarm' || failureToCatchUp(result) !== undefined)) waiter.done(result);
      else if (code === undefined) this.#propose(command, waiter, 1);
      else waiter.done({ ok: true, value: refused(code) });
    });
  }

  #propose(command: Uint8Array, waiter: LongWaiter, proposals: number): void {
    const author = this.#executor.rights().auth.isEnabled ? this.#author : undefined;
    this.#executor.put(author === undefined ? command : withAuthor(nodePlatform, command, author), {
      put: (revision) => waiter.put(revision),
      long: waiter.long,
      done: (result) => {
        const code = result.ok && result.value.kind === 'error' ? result.value.code : undefined;
        const isOld = code === 'auth-old' || (code === 'user-empty' && author === undefined && this.#isOwner);
        // The store responds with `auth-old` if users or roles changed while the command was in flight, and
        // `user-empty` if authentication was enabled meanwhile. The command was not applied, so a retry is safe.
        //
        // A retry is pointless for a caller with a JSON Web Token. The token was issued before the change, so the store
        // would reject it again.
        const mayRepeat = this.#caller?.revision === undefined && proposals < PROPOSALS_MAX;
        if (isOld && mayRepeat && !this.#areCredentialsStale) this.#propose(command, waiter, proposals + 1);
        else waiter.done(result);
      },
    });
  }

  store(): ServedStore {
    return this.#executor.rights().auth.isEnabled ? this.#store : this.#executor.store();
  }

  rights(): StoreRights {
    return this.#executor.rights();
  }

  read(...given: Parameters<MemberExecutor['read']>): void {
    this.#executor.read(...given);
  }

  /** Does not check permissions: the calling service must do so. See EtcdDependencies.refusalOf(). */
  watch(...given: Parameters<MemberExecutor['watch']>): ReturnType<MemberExecutor['watch']> {
    return this.#executor.watch(...given);
  }

  /** @internal */
  get reports(): Reports | undefined {
    return this.#executor.reports;
  }

  /** @internal */
  get user(): string | undefined {
    return this.#caller?.user;
  }

  hash(...given: Parameters<MemberExecutor['hash']>): void {
    this.#executor.hash(...given);
  }

  /** @internal */
  historyRoomOf(revision: number): HistoryRoom | undefined {
    return this.#executor.historyRoomOf?.(revision);
  }

  onLeaderChange(listener: (leaderId: number) => void): () => void {
    return this.#executor.onLeaderChange(listener);
  }

  onStop(listener: () => void): () => void {
    return this.#executor.onStop(listener);
  }

  snapshot(encode?: StateEncoder): ReturnType<MemberExecutor['snapshot']> {
    return this.#executor.snapshot(encode);
  }
}

function forbidden(): never {
  throw new Error('this store method cannot be called on behalf of a user');
}

/** Wraps the store with permission checks on methods that return keys or values. Metadata is readable by every user. */
function authorizedStore(
  executor: ServedExecutor,
  refusalOf: (demand: AccessRequest) => AuthErrorCode | undefined,
  author: () => Author | undefined,
): ServedStore {
  const authorized = <Value>(demand: AccessRequest, read: () => Value): Value | ErrorResponse => {
    const code = refusalOf(demand);
    return code === undefined ? read() : refused(code);
  };
  const readable = <Value>(key: Key, read: () => Value): Value => {
    if (refusalOf({ kind: 'watch', key, rangeEnd: undefined }) === undefined) return read();
    throw new StoreError('permission-denied', 'invalid', 'permission denied');
  };

  return {
    get revision() {
      return executor.store().revision;
    },
    get dates() {
      return executor.store().dates;
    },
    get compactRevision() {
      return executor.store().compactRevision;
    },
    get keyCount() {
      return executor.store().keyCount;
    },
    get bytes() {
      return executor.store().bytes;
    },
    get historyBytes() {
      return executor.store().historyBytes;
    },
    get streamBytes() {
      return executor.store().streamBytes;
    },
    get slabBytes() {
      return executor.store().slabBytes;
    },
    get timeMs() {
      return executor.store().timeMs;
    },
    get leaseCount() {
      return executor.store().leaseCount;
    },
    alarms: () => executor.store().alarms(),
    lease: (lease) => executor.store().lease(lease),
    leaseKeyCount: (lease) => executor.store().leaseKeyCount(lease),
    // Permissions for leases() and leaseKeys() are checked in permissions.ts when the response is built.
    leases: () => executor.store().leases(),
    leaseKeys: (lease) => executor.store().leaseKeys(lease),
    nextLeaseDeadline: () => executor.store().nextLeaseDeadline(),
    leasesDue: forbidden,
    get: (key) => readable(key, () => executor.store().get(key)),
    changesOf: (key, changesMax) => readable(key, () => executor.store().changesOf(key, changesMax)),
    browse: () => executor.store().browse().restrictTo(author()),
    range: (operation) => authorized(operation, () => executor.store().range(operation)),
    rangeInSlices: (operation) => authorized(operation, () => executor.store().rangeInSlices(operation)),
    walkRange: (operation) => authorized(operation, () => executor.store().walkRange(operation)),
    query: (operation) => authorized(operation, () => executor.store().query(operation)),
    longQuery: (operation) => authorized(operation, () => executor.store().longQuery(operation)),
    hash: (revision) => executor.store().hash(revision),
    stateHash: () => executor.store().stateHash(),
  };
}
