/**
 * Decides whether a member may serve clients yet.
 *
 * A member that has just started may lack any change to users and roles, even the one that enabled authentication. So
 * the gate stays closed until the member has caught up once, and a call that arrives earlier waits for that.
 *
 * Without a majority, a member can never catch up. The operator then needs its status and a backup, which the member
 * grants on the permissions that it knows. A member that has yielded to a second cluster grants no more than that,
 * because its data is about to be discarded. Probes, metrics and calls with a member's credentials do not pass this
 * gate.
 */
import type { MemberId } from '@quorate/raft';
import type { StateMachine } from '@quorate/state-machine';
import { failure, type Result, success } from '../common/failure.js';
import type { ReplicatedState } from '../state/replicated-state.js';
import type { ReadDone, Reads } from './reads.js';

/**
 * Describes a member that has not caught up since its start. The state of a `joining` member is older than its own
 * membership.
 */
export type Behind = 'joining' | 'restarted';

/** Returns undefined once the member has caught up. */
export function catchUpStateOf(
  { reads, state }: { readonly reads: Reads; readonly state: ReplicatedState },
  self: MemberId,
): Behind | undefined {
  if (reads.hasServed) return undefined;
  return state.memberList.get(self) === undefined ? 'joining' : 'restarted';
}

/** The part of `member.executor`, the API for protocol servers, that the gate needs. */
export interface GatedExecutor {
  readonly behind?: Behind | undefined;
  read(consistency: 'linearizable', done: ReadDone): void;
  rights(): Pick<StateMachine, 'auth'>;
  hasLeader(): boolean;
}

/**
 * A call's purpose decides whether the call passes a closed gate: every purpose but `data` helps to recover from a lost
 * majority. A login counts as `backup`. A `local-backup` is a backup for a caller on the member's own machine.
 */
export type CallPurpose = 'data' | 'status' | 'backup' | 'local-backup';

export interface ClientGateOptions {
  /** Keeps the gate closed until the cluster has enabled authentication for the first time. */
  readonly isAuthRequired?: boolean | undefined;
  /** With `isAuthRequired`, also closes the gate whenever root has disabled authentication since. */
  readonly isPortExposed?: boolean | undefined;
  /** Returns true while the member has stopped serving because of a second cluster (second-cluster.ts). */
  readonly isYielding?: (() => boolean) | undefined;
}

const PASSED = success(undefined);
// All refusals have the code `no-leader`, because clients react to that code by trying another member.
const NOT_CAUGHT_UP = failure(
  'no-leader',
  'rejected',
  'this member has not caught up with its cluster since it started',
);
const AUTH_NOT_ENABLED = failure(
  'no-leader',
  'rejected',
  'this member does not serve clients until authentication is enabled',
);
const SPLIT_BRAIN = failure(
  'no-leader',
  'rejected',
  'this member refuses clients because of a second cluster: see /readyz',
);

export class ClientGate {
  readonly #executor: GatedExecutor;
  readonly #isAuthRequired: boolean;
  readonly #isYielding: () => boolean;
  readonly #isPortExposed: boolean;

  /** `executor` must be `member.executor` itself, not a view restricted to one user. */
  constructor(
    executor: GatedExecutor,
    { isAuthRequired = false, isYielding = (): boolean => false, isPortExposed = false }: ClientGateOptions = {},
  ) {
    this.#executor = executor;
    this.#isAuthRequired = isAuthRequired;
    this.#isYielding = isYielding;
    this.#isPortExposed = isPortExposed;
  }

  get isOpen(): boolean {
    return this.#canAuthorize && !this.#isYielding();
  }

  get #canAuthorize(): boolean {
    return this.#executor.behind === undefined && !this.awaitsAuth;
  }

  /** Whether clients must wait until authentication is enabled. Only enabling it creates the key for tokens. */
  get awaitsAuth(): boolean {
    if (!this.#isAuthRequired) return false;
    const { isEnabled, tokenKey } = this.#executor.rights().auth;
    return tokenKey.length === 0 || (!isEnabled && this.#isPortExposed);
  }

  /**
   * Calls `done` once the member may serve the call, or with the reason why it may not. The caller must still be
   * authorized afterwards.
   */
  pass(purpose: CallPurpose, done: (result: Result<undefined>) => void): void {
    const executor = this.#executor;
    if (purpose === 'data' && this.#isYielding()) {
      done(SPLIT_BRAIN);
      return;
    }

    // A backup contains all secrets, so even an open gate first catches up, in case the caller's user was deleted. An
    // authenticated status call does not wait for a leader, because an operator asks several members with a short
    // timeout.
    const isImmediate = this.#canAuthorize
      ? purpose === 'data' || purpose === 'status'
      : purpose === 'status' && executor.rights().auth.isEnabled && this.#helpsRecovery(purpose);
    if (isImmediate) {
      done(PASSED);
      return;
    }

    executor.read('linearizable', (result) => {
      if (!result.ok && result.code === 'stopped') done(result);
      else if (purpose === 'data' && this.#isYielding()) done(SPLIT_BRAIN);
      else if (this.#canAuthorize || this.#helpsRecovery(purpose)) done(PASSED);
      else done(result.ok ? AUTH_NOT_ENABLED : NOT_CAUGHT_UP);
    });
  }

  #helpsRecovery(purpose: CallPurpose): boolean {
    const executor = this.#executor;
    if (purpose === 'data' || executor.behind !== 'restarted' || executor.hasLeader() || this.awaitsAuth) return false;
    const { isEnabled, users } = executor.rights().auth;
    // The member cannot tell whether it missed `auth enable`. Users suggest that it did, and a backup would contain
    // their password hashes. Without users, access to the member's machine is the only credential that it can ask for.
    return isEnabled || purpose === 'status' || (purpose === 'local-backup' && users.size === 0);
  }
}
