/** Reserves memory in the budget for the calls and buffers of one HTTP/2 connection. */
import type { Socket } from 'node:net';
import type { Accountant, ClaimedHead } from '@quorate/grpc/serving';
import { REFUSAL_TRAILER, type RefusalCode } from '@quorate/proto/refusals';
import { type Budget, COSTS } from '../../budget/budget.js';
import type { ConnectionSlot } from '../../budget/connection-slot.js';
import { type Evictable, Reservation, type ReservationOptions } from '../../budget/reservation.js';
import { Peer } from '../../http/peer.js';
import { connectionSlotOf, isProbePath } from '../../http/reservations.js';

const HEALTH_CHECK = '/grpc.health.v1.Health/Check';
/** Milliseconds for which a connection caches the caller identified by its credentials. */
const IDENTITY_CACHE_MS = 1_000;

export class GrpcMemoryAccountant implements Accountant {
  readonly #budget: Budget;
  readonly #connectionSlot: ConnectionSlot | undefined;
  readonly #host: string;
  readonly #certificateName: string | undefined;
  /** The last call's reservation parameters (caller and limits), cached for the credentials below. */
  #terms: ReservationOptions;
  #authorization: string | undefined;
  #cachedUntilMs = 0;

  constructor(budget: Budget, socket: Socket) {
    this.#budget = budget;
    this.#connectionSlot = connectionSlotOf(socket);
    this.#host = socket.remoteAddress ?? '';
    this.#certificateName = new Peer(socket).certificateName;
    this.#terms = budget.reservationOptionsOf({ host: this.#host, certificateName: this.#certificateName });
  }

  claimCall(head: ClaimedHead, headBytes: number, nowMs: number, claimant: Evictable): Reservation | string {
    const { isHttp, path, method } = head;
    const cost = isHttp ? COSTS.http2Bridge : method?.kind === 'unary' ? COSTS.grpcCall : COSTS.grpcStream;
    if (isHttp ? isProbePath(path) : path === HEALTH_CHECK) {
      return Reservation.open(this.#budget.probeReservationOptions(this.#host), cost + headBytes, claimant);
    }

    const authorization = head.metadata.get('token') ?? head.metadata.get('authorization');
    const bytes = cost + headBytes;
    if (authorization !== this.#authorization || nowMs >= this.#cachedUntilMs) {
      const terms = this.#budget.reservationOptionsOf({
        host: this.#host,
        authorization,
        certificateName: this.#certificateName,
      });
      const refusal = this.#connectionSlot?.use(terms);
      if (refusal !== undefined) return refusal;
      if (terms.hasLongCredentials === true) return this.#reserveUncached(terms, bytes, claimant);

      this.#terms = terms;
      this.#authorization = authorization;
      this.#cachedUntilMs = terms.identity.isUnauthenticated ? 0 : nowMs + IDENTITY_CACHE_MS;
    }

    return Reservation.open(this.#terms, bytes, claimant);
  }

  /**
   * Reserves memory without caching the credentials, which are too large. Keeps only the caller, for the connection's
   * buffers.
   */
  #reserveUncached(terms: ReservationOptions, bytes: number, claimant: Evictable): Reservation | string {
    this.#terms = { ...terms, identify: undefined };
    this.#cachedUntilMs = 0;
    return Reservation.open(terms, bytes, claimant);
  }

  trailersOf(isUnread: boolean): readonly (readonly [string, RefusalCode])[] {
    return [[REFUSAL_TRAILER, isUnread ? 'NoRoom' : 'Interrupted']];
  }

  claimBuffer(claimant: Evictable): Reservation {
    return Reservation.empty(this.#terms, claimant);
  }
}
