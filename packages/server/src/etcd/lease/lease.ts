/** Implements etcd's Lease service ([E27] to [E30]). */
import { eventLoopBudget } from '@quorate/grpc/serving';
import { randomLeaseId } from '@quorate/member/serving';
import {
  type LeaseGrantRequest,
  type LeaseGrantResponse,
  type LeaseKeepAliveRequest,
  LeaseKeepAliveResponse,
  type LeaseLeasesRequest,
  type LeaseLeasesResponse,
  type LeaseRevokeRequest,
  type LeaseRevokeResponse,
  type LeaseTimeToLiveRequest,
  type LeaseTimeToLiveResponse,
  SERVICES,
} from '@quorate/proto';
import type { LeaseId } from '@quorate/state-machine';
import { fromStoredName } from '../../auth/callers.js';
import { COSTS } from '../../budget/budget.js';
import type { Reservation } from '../../budget/reservation.js';
import type { EtcdDependencies } from '../common/dependencies.js';
import { etcdFailure, memberFailure, storeFailure } from '../common/errors.js';
import {
  type CallContext,
  type Duplex,
  type Reply,
  type RpcFailure,
  type ServedMethod,
  stream,
  unary,
} from '../common/service.js';
import { keyBytes } from '../common/translate.js';
import { executeWrite } from '../common/writes.js';
import { Renewals } from './renewals.js';

/** Longest time to live that a client may request, in seconds [E27]. */
const TTL_SECONDS_MAX = 9_000_000_000;

/**
 * Minimum lease TTL in seconds: 1.5 election timeouts. A shorter lease could expire before a new leader can renew it
 * [E27].
 */
export function ttlSecondsMin(electionMs: number): number {
  return Math.ceil((1.5 * electionMs) / 1000);
}

export class LeaseService {
  readonly #deps: EtcdDependencies;
  readonly #renewals: Renewals;

  constructor(deps: EtcdDependencies) {
    this.#deps = deps;
    this.#renewals = new Renewals(deps);
  }

  methods(): readonly ServedMethod[] {
    const methods = SERVICES['etcdserverpb.Lease'];
    return [
      unary(methods.LeaseGrant, (request, call, reply) => this.#grant(request, call, reply)),
      unary(methods.LeaseRevoke, (request, call, reply) => this.#revoke(request, call, reply)),
      unary(methods.LeaseTimeToLive, (request, _call, reply) => this.#timeToLive(request, reply)),
      unary(methods.LeaseLeases, (request, _call, reply) => this.#leases(request, reply)),
      stream(methods.LeaseKeepAlive, (renewals, call) => new KeepAlive(this.#deps, this.#renewals, renewals, call)),
    ];
  }

  #grant(request: LeaseGrantRequest, call: CallContext, reply: Reply<LeaseGrantResponse>): void {
    const { headers, settings } = this.#deps;
    if (request.TTL > TTL_SECONDS_MAX) {
      reply.fail(etcdFailure('LeaseTtlTooLarge'));
      return;
    }

    const lease = request.ID === 0n ? randomLeaseId() : request.ID;
    const ttlSeconds = Math.max(request.TTL, ttlSecondsMin(settings.electionMs));
    // Leave `timeMs` at 0. The leader fills in the time when it proposes the command.
    const operation = {
      kind: 'lease-grant',
      lease,
      ttlSeconds,
      timeMs: 0,
      ...(request.useReserve && { useReserve: true as const }),
    } as const;

    executeWrite(this.#deps, operation, call, reply, (granted) => {
      // Use the lease id from the result: a deduplicated retry has generated a new id, but must return that of its
      // first attempt.
      if (granted.kind === 'lease') {
        reply.ok({ header: headers.now(), ID: granted.lease, TTL: granted.ttlSeconds, error: '' });
      }
    });
  }

  #revoke(request: LeaseRevokeRequest, call: CallContext, reply: Reply<LeaseRevokeResponse>): void {
    const { headers } = this.#deps;
    const operation = { kind: 'lease-revoke', lease: request.ID } as const;
    executeWrite(this.#deps, operation, call, reply, ({ revision }) => reply.ok({ header: headers.now(revision) }));
  }

  /** Lease deadlines are replicated, so any up-to-date member can serve this request. */
  #timeToLive(request: LeaseTimeToLiveRequest, reply: Reply<LeaseTimeToLiveResponse>): void {
    this.#deps.executor.read('linearizable', (result) => {
      const response = (): void => (result.ok ? reply.ok(this.#timeLeft(request)) : reply.fail(memberFailure(result)));
      if (request.keys) runThrottled(reply, response);
      else response();
    });
  }

  #timeLeft({ ID, keys: withKeys, ofKey }: LeaseTimeToLiveRequest): LeaseTimeToLiveResponse {
    const { executor, headers } = this.#deps;
    const header = headers.now();
    const lease = executor.store().lease(ID);
    // Report at most the lease's TTL as the remaining time. The lease can really last longer, because a renewal grants
    // some extra time (renewals.ts).
    const leftMs = Math.min((lease?.deadlineMs ?? 0) - executor.timeMs(), 1000 * (lease?.ttlSeconds ?? 0));
    // Report an expired lease as missing, even if it has not been revoked yet [E30].
    if (lease === undefined || leftMs <= 0) return { header, ID, TTL: -1, grantedTTL: 0, keys: [], ofKey: false };

    const keys = withKeys ? executor.store().leaseKeys(ID).map(keyBytes) : [];
    return {
      header,
      ID,
      TTL: Math.floor(leftMs / 1000),
      grantedTTL: lease.ttlSeconds,
      keys,
      ofKey: ofKey && lease.ttlMs !== undefined && executor.store().leaseKeyCount(ID) <= 1,
    };
  }

  #leases({ users }: LeaseLeasesRequest, reply: Reply<LeaseLeasesResponse>): void {
    const { executor, headers } = this.#deps;
    executor.read('linearizable', (result) => {
      if (!result.ok) {
        runThrottled(reply, () => reply.fail(memberFailure(result)));
        return;
      }

      runThrottled(reply, () => {
        const leases = executor
          .store()
          .leases()
          .map(({ lease, user }) => ({ ID: lease, user: users && user !== undefined ? fromStoredName(user) : '' }));
        reply.ok({ header: headers.now(), leases });
      });
    });
  }
}

/**
 * Runs `list` once its response can be buffered and the event loop has time for expensive work. Failures wait too,
 * because the permission check before any response may visit all keys of the leases.
 */
function runThrottled(reply: Pick<Reply<never>, 'whenCapacity'>, list: () => void): void {
  reply.whenCapacity(() =>
    eventLoopBudget.isSpent ? eventLoopBudget.wait(() => runThrottled(reply, list)) : eventLoopBudget.run(list),
  );
}

/** Maximum renewals in flight per stream. */
const RENEWALS_MAX = 1024;
/** Renewals in flight that the stream's base memory reservation covers. */
const RENEWALS_BASE = 1;
/**
 * Up to this many renewals in flight, a stream competes for memory like any request. Beyond that, it gets only spare
 * memory.
 */
const RENEWALS_SOFT_MAX = 32;

/** The fields of a keep-alive response other than its header. */
interface RenewalResponse {
  readonly ID: LeaseId;
  readonly TTL: number;
  readonly encoded: readonly Uint8Array[];
}

/**
 * One client's stream of lease renewals, with responses in request order. To bound memory, the server pauses reading
 * from the stream while too many renewals are in flight, while the memory budget cannot cover another, or while the
 * client leaves responses unread.
 */
class KeepAlive {
  readonly #deps: EtcdDependencies;
  readonly #renewals: Renewals;
  readonly #stream: Duplex<LeaseKeepAliveRequest, LeaseKeepAliveResponse>;
  readonly #reservation: Reservation | undefined;
  /** Releases the stream's memory reservation, which outlives the stream until its last renewal completes. */
  readonly #unpin: (() => void) | undefined;
  /** Number of renewals in flight for which memory is reserved. */
  #reservedRenewals = RENEWALS_BASE;
  #removeStopListener: () => void = () => {};
  /** Responses that wait for earlier ones, by request number. */
  readonly #queuedResponses = new Map<number, RenewalResponse>();
  /** The last response. Most streams renew one lease, so the next response is usually the same. */
  #last: RenewalResponse | undefined;
  #requestsReceived = 0;
  #responsesSent = 0;
  /** Number of renewals that have no result yet. */
  #pendingRenewals = 0;
  #isFull = false;
  #isPaused = false;
  #isHalfClosed = false;
  #isEnded = false;

  constructor(
    deps: EtcdDependencies,
    renewals: Renewals,
    stream: Duplex<LeaseKeepAliveRequest, LeaseKeepAliveResponse>,
    call: CallContext,
  ) {
    this.#deps = deps;
    this.#renewals = renewals;
    this.#stream = stream;
    this.#reservation = call.reservation;
    this.#unpin = call.reservation?.pin();

    this.#removeStopListener = deps.onStop(() => this.#end(etcdFailure('Stopped')));
    call.onCancel(() => {
      this.#close();
      this.#endIfIdle();
    });

    stream.onMessage((request) => this.#renew(request.ID));
    stream.onDrain(() => {
      this.#isFull = false;
      this.#applyBackpressure();
    });
    stream.onHalfClose(() => {
      this.#isHalfClosed = true;
      this.#send();
    });
  }

  #renew(ID: LeaseId): void {
    if (this.#isEnded) return;

    const number = this.#requestsReceived++;
    this.#pendingRenewals += 1;
    this.#renewals.renew(ID, (result) => {
      this.#pendingRenewals -= 1;
      if (this.#isEnded) return this.#endIfIdle();

      if (!result.ok) {
        this.#end(memberFailure(result));
        return;
      }
      if (result.value.kind === 'error' && result.value.code !== 'lease-not-found') {
        this.#end(storeFailure(result.value.code));
        return;
      }

      // For an unknown lease, respond with a TTL of 0 instead of an error [E29].
      const TTL = result.value.kind === 'lease' ? result.value.ttlSeconds : 0;
      if (this.#last?.ID !== ID || this.#last.TTL !== TTL) {
        this.#last = { ID, TTL, encoded: [LeaseKeepAliveResponse.encode({ ID, TTL })] };
      }

      if (number === this.#responsesSent) this.#respond(this.#last);
      else this.#queuedResponses.set(number, this.#last);
      this.#send();
    });

    this.#applyBackpressure();
  }

  #respond({ encoded }: RenewalResponse): void {
    const { headers, executor } = this.#deps;
    this.#responsesSent += 1;
    if (!this.#stream.sendEncoded(encoded, headers.encodeEmptyResponse(executor.header.revision))) this.#isFull = true;
  }

  #send(): void {
    for (
      let response = this.#queuedResponses.get(this.#responsesSent);
      response !== undefined;
      response = this.#queuedResponses.get(this.#responsesSent)
    ) {
      this.#queuedResponses.delete(this.#responsesSent);
      this.#respond(response);
    }
    if (this.#isHalfClosed && this.#responsesSent === this.#requestsReceived) this.#end(undefined);
    else this.#applyBackpressure();
  }

  #applyBackpressure(): void {
    if (this.#isEnded) return;
    const mustPause = !this.#reserveForNext() || this.#isFull;
    // Reserving memory may have evicted this stream itself.
    if (this.#isEnded || mustPause === this.#isPaused) return;
    this.#isPaused = mustPause;
    if (mustPause) this.#stream.pause();
    else this.#stream.resume();
  }

  /** Adjusts the memory reservation to the renewals in flight. Returns whether it covers one more. */
  #reserveForNext(): boolean {
    const inFlight = this.#requestsReceived - this.#responsesSent;
    if (inFlight === 0) this.#resizeReservation(RENEWALS_BASE);
    else if (inFlight * 4 <= this.#reservedRenewals) this.#resizeReservation(this.#reservedRenewals / 2);
    else if (inFlight >= this.#reservedRenewals && this.#reservedRenewals < RENEWALS_MAX) {
      const isSpare = this.#reservation?.hasSpareCapacity(this.#reservedRenewals * COSTS.renewal) !== false;
      if (this.#reservedRenewals < RENEWALS_SOFT_MAX || isSpare) this.#resizeReservation(this.#reservedRenewals * 2);
    }
    return inFlight < this.#reservedRenewals;
  }

  #resizeReservation(renewals: number): void {
    const more = renewals - this.#reservedRenewals;
    if (more !== 0 && this.#reservation?.add(more * COSTS.renewal) === undefined) this.#reservedRenewals += more;
  }

  #end(failure: RpcFailure | undefined): void {
    if (this.#isEnded) return;
    this.#close();
    this.#stream.end(failure);
    this.#endIfIdle();
  }

  #endIfIdle(): void {
    if (this.#pendingRenewals > 0) return;
    this.#unpin?.();
    this.#stream.end();
  }

  #close(): void {
    this.#isEnded = true;
    this.#queuedResponses.clear();
    this.#removeStopListener();
  }
}
