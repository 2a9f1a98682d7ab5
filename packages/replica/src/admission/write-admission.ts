/**
 * Decides whether a write may enter the log. The member that receives the write calls refusalOf(), and the leader then
 * calls checkQuota(). The other files of this folder hold the individual limits.
 */

import type { Platform } from '@quorate/io';
import { type Raft } from '@quorate/raft';
import {
  type Author,
  authChangeIn,
  bytesWithoutRequestId,
  type Command,
  encodeCommand,
  type PutOperation,
  type Response,
  type StateMachine,
  tryDecodeCommand,
} from '@quorate/state-machine';
import { isLogoutLease, LOGOUT_REFUSAL } from '@quorate/state-machine/auth/logout-leases';
import { SINCE } from '@quorate/state-machine/model/features';
import type { Cost, MarkerPuts } from '@quorate/state-machine/write/cost';
import { precheckRateLimits } from '@quorate/state-machine/write/limit-check';
import { withPeriodKeys } from '@quorate/state-machine/write/limit-periods';
import { commandTooLarge, type Failure, failure, type Result, success } from '../common/failure.js';
import { COMMAND_BYTES_MAX } from '../common/limits.js';
import { requiredVersionOf } from '../common/log-entries.js';
import { type QuotaOptions } from '../common/options.js';
import type { ClusterTime } from '../time/cluster-time.js';
import { type ClusterVersion } from '../versions/cluster-version.js';
import { AuthLimits } from './auth-limits.js';
import { checkMerges } from './merge-limits.js';
import { checkMarkerLeases, checkMarkerMemory } from './once-limits.js';
import { NO_SPACE, type Quota } from './quota.js';
import { hasSpaceForRateLimits } from './rate-limit-memory.js';
import { Reservations } from './reservations.js';

export interface WriteAdmissionDependencies {
  readonly raft: Raft;
  readonly platform: Platform;
  readonly time: ClusterTime;
  readonly quota: Quota;
  readonly version: ClusterVersion;
  store(): StateMachine;
  /** Whether the leader's store is recent enough to respond to this command without a log entry. */
  isCurrent(data: Uint8Array): boolean;
  raiseNoSpaceAlarm(): void;
}

export class WriteAdmission {
  readonly #deps: WriteAdmissionDependencies;
  readonly #reservations: Reservations;
  readonly #authLimits: AuthLimits;

  constructor(options: QuotaOptions, deps: WriteAdmissionDependencies) {
    this.#deps = deps;
    this.#reservations = new Reservations(deps.platform, () => deps.store());
    this.#authLimits = new AuthLimits(options);
  }

  configure({ userLeasesMax }: QuotaOptions): void {
    this.#authLimits.limitLeasesTo(userLeasesMax);
  }

  /**
   * Refuses a command that is too long, that some member may not support, or that exceeds a limit of users and roles.
   */
  refusalOf(data: Uint8Array): Failure | undefined {
    // The request id does not count towards the limit: its length varies, and the caller has not asked for it.
    const bytes = data.length > COMMAND_BYTES_MAX ? bytesWithoutRequestId(this.#deps.platform, data) : data.length;
    if (bytes > COMMAND_BYTES_MAX) return commandTooLarge(bytes, COMMAND_BYTES_MAX);
    const change = authChangeIn(this.#deps.platform, data);
    return (
      this.#deps.version.refusalOf(data) ?? (change && this.#authLimits.refusalOf(this.#deps.store().auth, change))
    );
  }

  /**
   * Checks a command against the quota and reserves its cost, on the leader. Rejects a command that adds data while the
   * no-space alarm is active, a change to users or roles that exceeds their own memory limit, a lease or a `once`
   * marker beyond its user's limit, and a rate-limit key beyond the memory share of rate limits. Also responds to a
   * check of an exhausted rate limit, and returns the bytes to propose instead if a check needs other keys. The
   * revocation of a logout's lease is refused here too, because the leader knows every logout.
   *
   * The first command to exceed the quota is not rejected here. Instead, this method proposes the alarm, which the
   * state machine applies before that command (see quota.ts).
   */
  checkQuota(data: Uint8Array): Result<Response> | Uint8Array | 'wait' | undefined {
    const refusal = this.#checkQuota(data);
    if (refusal === undefined || refusal instanceof Uint8Array || requiredVersionOf(data) < SINCE.sessions) {
      return refusal;
    }
    // Admit a retry of a write that is already applied: it adds no data, and its caller needs the original result.
    const command = tryDecodeCommand(this.#deps.platform, data);
    return command !== undefined && this.#deps.store().deduplicator.isDuplicate(command) ? undefined : refusal;
  }

  #checkQuota(data: Uint8Array): Result<Response> | Uint8Array | 'wait' | undefined {
    const { raft } = this.#deps;
    const store = this.#deps.store();

    const change = authChangeIn(this.#deps.platform, data);
    if (change !== undefined) {
      const { lastIndex, applied } = raft.core.log;
      return this.#authLimits.reserve(store.auth, change, lastIndex + 1, applied) ? undefined : success(NO_SPACE);
    }

    const reservations = this.#reservations;
    reservations.syncWithLog(raft.core.log, raft.term);
    const cost = reservations.costOf(data);
    if (cost.revoked !== undefined && isLogoutLease(store, cost.revoked)) {
      return failure('configuration-refused', 'rejected', LOGOUT_REFUSAL);
    }

    const command =
      cost.command && withPeriodKeys({ store, pending: reservations.pendingRateLimitUpdate }, cost.command);
    if (command === undefined || command === cost.command) return this.#reserve(store, data, cost);

    const rewritten = encodeCommand(this.#deps.platform, command);
    return this.refusalOf(rewritten) ?? this.#reserve(store, rewritten, reservations.costOf(rewritten)) ?? rewritten;
  }

  #reserve(store: StateMachine, data: Uint8Array, cost: Cost): Result<Response> | 'wait' | undefined {
    const { raft } = this.#deps;
    const reservations = this.#reservations;

    if (cost.leaseUser !== undefined) {
      const pending = reservations.grantsOf(cost.leaseUser, raft.core.log);
      const refusal = this.#authLimits.checkLease(store, cost.leaseUser, pending);
      if (refusal !== undefined) return refusal;
    }

    const reached = cost.command && this.#rateLimitResponse(store, cost.command);
    if (reached !== undefined && this.#deps.isCurrent(data)) return reached;

    const refusal =
      (cost.markers && this.#checkOnceMarkers(store, cost.markers)) ??
      (cost.rateLimitPuts && this.#checkRateLimitMemory(store, cost.rateLimitPuts, cost.command?.author)) ??
      (cost.merges && checkMerges(store, cost.merges, reservations));
    if (refusal !== undefined) return refusal;

    const verdict = this.#deps.quota.check(store, cost, reservations);
    if (verdict === 'wait') return verdict;
    if (verdict === 'refused') return reached ?? success(NO_SPACE);
    if (verdict === 'full') this.#deps.raiseNoSpaceAlarm();

    reservations.reserve(cost, raft.lastIndex + 1);
    return undefined;
  }

  /**
   * Returns the response if the command checks an exhausted rate limit. That refusal needs no log entry, and the router
   * confirms it like a read. The checks that are still in the log can only use up more of the limit. For the same
   * reason, an earlier attempt of this check that is among them will be refused too.
   */
  #rateLimitResponse(store: StateMachine, command: Command): Result<Response> | undefined {
    const response = precheckRateLimits(store, command, this.#deps.time.nowMs);
    return response && success(response);
  }

  /** Refuses new rate-limit keys beyond their share of memory, without an alarm, so that other writes go on. */
  #checkRateLimitMemory(
    store: StateMachine,
    puts: readonly PutOperation[],
    author: Author | undefined,
  ): Result<Response> | undefined {
    const freeSpace = this.#deps.quota.freeSpaceOf(store, this.#reservations.shares);
    return hasSpaceForRateLimits(store, puts, freeSpace, author) ? undefined : success(NO_SPACE);
  }

  #checkOnceMarkers(store: StateMachine, markers: MarkerPuts): Result<Response> | undefined {
    const { user } = markers.author;
    const { log } = this.#deps.raft.core;
    const pending = this.#reservations.markersOf(user, log);
    if (!store.auth.isEnabled) return undefined;
    const freeSpace = this.#deps.quota.freeSpaceOf(store, this.#reservations.shares);
    const refusal = checkMarkerLeases(store, markers, (lease) => this.#reservations.hasLongGrant(lease, log));
    return refusal ?? checkMarkerMemory(store, user, pending, freeSpace);
  }
}
