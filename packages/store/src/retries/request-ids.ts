/**
 * The caller's side of client sessions: gives each write a request id for deduplication, and decides whether a failed
 * write is sent again (docs/internals/decisions/client-sessions.md). The client, an embedded member and the
 * simulator all run this code, so it has no sockets and no timers.
 */
import { NONCE_BOUND, type RequestId } from '@quorate/proto/request-ids';
import type { Clock } from '../common/clock.js';

/**
 * Idle milliseconds after which a new session begins. The store expires a session after twice as long, and using an
 * expired one would cost a round trip.
 */
const IDLE_MS_MAX = 300_000;
/**
 * Milliseconds until request ids are tried again at a server that does not support them. The time doubles with each
 * refusal.
 */
const PROBE_MS = 100;
const PROBE_MS_MAX = 60_000;
/**
 * Maximum new sessions for one write. A store that refuses more is out of session capacity, so the write goes without a
 * request id.
 */
const RENEWALS_MAX = 2;

/** The failure of one attempt, classified for the retry decision. */
export type AttemptFailure =
  /** The attempt may have been applied, or may yet be. `isTransient` says that a retry could get a response. */
  | { readonly kind: 'unknown'; readonly isTransient: boolean }
  /** The attempt was not applied, which says nothing about earlier ones. */
  | { readonly kind: 'refused'; readonly isTransient: boolean }
  /** The store has recorded this error under the write's request id. */
  | { readonly kind: 'final' }
  /** The server does not support request ids. */
  | { readonly kind: 'unsupported' }
  /** The store does not know the session. It accepts a new one that starts at `openingMs`. */
  | { readonly kind: 'session-lost'; readonly openingMs: number };

/**
 * The action after a failed attempt:
 * - `resend`: the next attempt may go at once to the same member.
 * - `retry`: the next attempt needs a pause, or another member.
 * - `fail`: the write fails with this attempt's error.
 * - `unknown`: the write fails with an unknown outcome, whatever that error says.
 */
export type RetryVerdict = 'resend' | 'retry' | 'fail' | 'unknown';

class Session {
  readonly id: number;
  readonly sinceMs: number;
  lowestPending = 0;
  #next = 0;
  /** The finished sequence numbers above `lowestPending`. Most writes finish in order, and never enter this set. */
  readonly #released = new Set<number>();

  constructor(id: number, sinceMs: number) {
    this.id = id;
    this.sinceMs = sinceMs;
  }

  take(): number {
    return this.#next++;
  }

  release(number: number): void {
    if (number > this.lowestPending) this.#released.add(number);
    else this.lowestPending += 1;
    while (this.#released.size > 0 && this.#released.delete(this.lowestPending)) this.lowestPending += 1;
  }
}

/** Math.random() would not do: a program's tests may replace it, and two clients would then share a session. */
function randomId(): number {
  const [high = 0, low = 0] = crypto.getRandomValues(new Uint32Array(2));
  return (high >>> 12) * 2 ** 32 + low;
}

/** Manages one client's sessions, and issues the request ids of its writes. */
export class RequestIdIssuer {
  readonly #clock: Pick<Clock, 'nowMs' | 'dateMs'>;
  readonly #newId: () => number;
  #session: Session | undefined;
  #lastUsedMs = 0;
  /** The cluster's wall-clock time minus this machine's, as learned from a `session-lost` error. */
  #offsetMs = 0;
  /**
   * Current backoff, or 0 unless the last request id was refused as unsupported. Until `#probeDueMs`, writes then go
   * without one.
   */
  #probeMs = 0;
  #probeDueMs = Number.NEGATIVE_INFINITY;
  /** Whether the cluster is known to support request ids. */
  isSupported = false;

  constructor(clock: Pick<Clock, 'nowMs' | 'dateMs'>, newId: () => number = randomId) {
    this.#clock = clock;
    this.#newId = newId;
  }

  /** Begins a write. The caller must call its end(). */
  begin(): DeduplicatedWrite {
    const nowMs = this.#clock.nowMs();
    // Derive the nonce from nanoseconds, because two clones of a process may generate the same random numbers.
    const nonce = Math.floor(Math.abs(nowMs % 1_000) * 1e6) % NONCE_BOUND;
    if (nowMs < this.#probeDueMs) return new DeduplicatedWrite(this, undefined, nonce);
    if (this.#probeMs > 0) {
      this.#probeMs = Math.min(2 * this.#probeMs, PROBE_MS_MAX);
      this.#probeDueMs = nowMs + this.#probeMs;
    }
    if (nowMs - this.#lastUsedMs > IDLE_MS_MAX) this.#session = undefined;
    this.#lastUsedMs = nowMs;
    return new DeduplicatedWrite(this, this.#current, nonce);
  }

  get #current(): Session {
    this.#session ??= new Session(this.#newId(), Math.max(1, Math.floor(this.#clock.dateMs() + this.#offsetMs)));
    return this.#session;
  }

  /** Returns the session that follows a lost one. */
  renew(lost: Session, openingMs: number): Session {
    if (lost === this.#session) {
      this.#session = new Session(this.#newId(), openingMs);
      this.#offsetMs = openingMs - this.#clock.dateMs();
    }
    return this.#current;
  }

  /** Records that the cluster supports request ids. */
  markSupported(): void {
    this.isSupported = true;
    this.#probeMs = 0;
    this.#probeDueMs = Number.NEGATIVE_INFINITY;
  }

  /** Records that a server does not support request ids. */
  markUnsupported(): void {
    this.isSupported = false;
    if (this.#probeMs > 0) return;
    this.#probeMs = PROBE_MS;
    this.#probeDueMs = this.#clock.nowMs() + PROBE_MS;
  }
}

/** The retry state of one write. Its attempts run one at a time. */
export class DeduplicatedWrite {
  /**
   * Whether an attempt may have been applied. The write then keeps its request id, and only the store's response
   * settles its outcome.
   */
  isOutcomeUnknown = false;
  readonly #issuer: RequestIdIssuer;
  readonly #nonce: number;
  #session: Session | undefined;
  #sequenceNumber = 0;
  #renewals = 0;

  constructor(issuer: RequestIdIssuer, session: Session | undefined, nonce: number) {
    this.#issuer = issuer;
    this.#nonce = nonce;
    this.#switchSession(session);
  }

  #switchSession(session: Session | undefined): void {
    this.#session?.release(this.#sequenceNumber);
    this.#session = session;
    this.#sequenceNumber = session?.take() ?? 0;
  }

  /** The request id of the next attempt. Without one, the attempt is an ordinary write. */
  get requestId(): RequestId | undefined {
    const session = this.#session;
    if (session === undefined) return undefined;
    return {
      session: session.id,
      sinceMs: session.sinceMs,
      number: this.#sequenceNumber,
      lowest: session.lowestPending,
      nonce: this.#nonce,
    };
  }

  /** Whether the store is expected to deduplicate a retry and return the original result. */
  get isDeduplicated(): boolean {
    return this.#session !== undefined && this.#issuer.isSupported;
  }

  succeeded(): void {
    if (this.#session !== undefined) this.#issuer.markSupported();
  }

  failed(failure: AttemptFailure): RetryVerdict {
    const session = this.#session;
    switch (failure.kind) {
      case 'unknown':
        this.isOutcomeUnknown = true;
        return session !== undefined && failure.isTransient ? 'retry' : 'unknown';

      case 'refused':
        if (failure.isTransient) return 'retry';
        return this.isOutcomeUnknown ? 'unknown' : 'fail';

      case 'final':
        this.succeeded();
        return 'fail';

      case 'unsupported':
        // A member that lags behind an upgrade refuses a request id that another member may have accepted.
        if (this.isOutcomeUnknown) return this.isDeduplicated ? 'retry' : 'unknown';
        if (session === undefined) return 'fail';
        this.#issuer.markUnsupported();
        this.#switchSession(undefined);
        return 'resend';

      case 'session-lost':
        break;
    }

    if (this.isOutcomeUnknown) return 'unknown';
    if (session === undefined) return 'fail';
    this.#renewals += 1;
    this.#switchSession(this.#renewals > RENEWALS_MAX ? undefined : this.#issuer.renew(session, failure.openingMs));
    return 'resend';
  }

  /** Lets the store drop the result, and refuse any late attempt. */
  end(): void {
    this.#switchSession(undefined);
  }
}
