/** Reserves memory in the budget for the calls and buffers of one HTTP/2 connection. */
import type { Socket } from 'node:net';
import type { Accountant, ClaimedHead } from '@quorate/grpc';
import { REFUSAL_TRAILER, type RefusalCode } from '@quorate/proto/refusals';
import { type Budget, COSTS } from '../../budget/budget.js';
import { BudgetClaim, type BudgetClaimant, type ClaimTerms } from '../../budget/claim.js';
import type { Seat } from '../../budget/seat.js';
import { isForOperators, seatOf } from '../../listen/claims.js';
import { Peer } from '../../listen/peer.js';

const HEALTH_CHECK = '/grpc.health.v1.Health/Check';
/** Milliseconds for which a connection caches the caller identified by its credentials. */
const KNOWN_MS = 1_000;

export class GrpcClaims implements Accountant {
  readonly #budget: Budget;
  readonly #seat: Seat | undefined;
  readonly #host: string;
  readonly #certificateName: string | undefined;
  /** The last call's reservation parameters (caller and limits), cached for the credentials below. */
  #terms: ClaimTerms;
  #authorization: string | undefined;
  #knownUntilMs = 0;

  constructor(budget: Budget, socket: Socket) {
    this.#budget = budget;
    this.#seat = seatOf(socket);
    this.#host = socket.remoteAddress ?? '';
    this.#certificateName = new Peer(socket).certificateName;
    this.#terms = budget.termsOf({ host: this.#host, certificateName: this.#certificateName });
  }

  claimCall(head: ClaimedHead, headBytes: number, nowMs: number, claimant: BudgetClaimant): BudgetClaim | string {
    const { isHttp, path, method } = head;
    const cost = isHttp ? COSTS.http2Bridge : method?.kind === 'unary' ? COSTS.grpcCall : COSTS.grpcStream;
    if (isHttp ? isForOperators(path) : path === HEALTH_CHECK) {
      return BudgetClaim.open(this.#budget.probeTerms(this.#host), cost + headBytes, claimant);
    }
    const authorization = head.metadata.get('token') ?? head.metadata.get('authorization');
    const bytes = cost + headBytes;
    if (authorization !== this.#authorization || nowMs >= this.#knownUntilMs) {
      const terms = this.#budget.termsOf({ host: this.#host, authorization, certificateName: this.#certificateName });
      const refusal = this.#seat?.use(terms);
      if (refusal !== undefined) return refusal;
      if (terms.isBulky === true) return this.#claimOnce(terms, bytes, claimant);
      this.#terms = terms;
      this.#authorization = authorization;
      this.#knownUntilMs = terms.who.isStranger ? 0 : nowMs + KNOWN_MS;
    }
    return BudgetClaim.open(this.#terms, bytes, claimant);
  }

  /** Reserves memory without caching the credentials, which are too large. Keeps only the caller, for the connection's buffers. */
  #claimOnce(terms: ClaimTerms, bytes: number, claimant: BudgetClaimant): BudgetClaim | string {
    this.#terms = { ...terms, identify: undefined };
    this.#knownUntilMs = 0;
    return BudgetClaim.open(terms, bytes, claimant);
  }

  trailersOf(isUnread: boolean): readonly (readonly [string, RefusalCode])[] {
    return [[REFUSAL_TRAILER, isUnread ? 'NoRoom' : 'Interrupted']];
  }

  claimBuffer(claimant: BudgetClaimant): BudgetClaim {
    return BudgetClaim.empty(this.#terms, claimant);
  }
}
