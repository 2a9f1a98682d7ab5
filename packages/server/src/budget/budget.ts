/**
 * Accounts for and limits the memory, requests and connections that clients use, over all protocols
 * (docs/internals/decisions/one-budget.md).
 */
import { machineMemory } from '@quorate/member/starting';
import { ConnectionSlot, type OverflowQueue } from './connection-slot.js';
import { type CallerIdentity, Pool } from './pool.js';
import { type BudgetPools, Reservation, type ReservationOptions } from './reservation.js';
import { UnreadResponses } from './unread.js';

/** The address and credentials of a request. */
export interface RequestSender {
  /** The remote IP address. */
  readonly host: string;
  readonly authorization?: string | undefined;
  readonly certificateName?: string | undefined;
}

export interface BudgetOptions {
  readonly requestsMax: number;
  readonly connectionsMax: number;
  /** Milliseconds for which a message that has begun may make no progress. */
  readonly receiveTimeoutMs: number;
  /**
   * Returns the user that the credentials authenticate, `null` if there is none, or undefined if no login is needed.
   */
  readonly userOf?: ((sender: RequestSender) => string | null | undefined) | undefined;
  /** Limit for requests, streams and watches. Default: by the heap's size. */
  readonly bytesMax?: number | undefined;
  /** Limit for unread responses. Default: half of `bytesMax`. */
  readonly unreadBytesMax?: number | undefined;
  /** Called with the reason for a refusal or eviction, at most once in REPORT_MS for each limit. */
  readonly onFull?: ((reason: string) => void) | undefined;
}

const KIB = 1024;
const MIB = 1024 * KIB;

type ResourceKind =
  | 'grpcCall'
  | 'grpcStream'
  | 'httpRequest'
  | 'http2Bridge'
  | 'watch'
  | 'renewal'
  | 'connection'
  | 'caller';

/** Fixed memory charge for each kind of resource, in bytes. Headers, keys and bodies are charged in addition. */
export const COSTS: Readonly<Record<ResourceKind, number>> = {
  grpcCall: 1.5 * KIB,
  grpcStream: 4 * KIB,
  httpRequest: 6 * KIB,
  /** The in-memory connection of a request over HTTP/2 that is not gRPC. */
  http2Bridge: 16 * KIB,
  watch: KIB,
  /** A lease renewal in flight. */
  renewal: 2 * KIB,
  /** The most that an idle connection keeps on the heap, including its tables of headers and its last credentials. */
  connection: 32 * KIB,
  /** The services of a user, which all its calls share (auth/by-caller.ts). */
  caller: 8 * KIB,
};

/** Longest credentials that a connection may remember. */
const CREDENTIALS_KEPT_MAX = KIB;
const PROBE_BYTES_MAX = 4 * MIB;
/**
 * Minimum budget for unauthenticated callers. The largest request must fit, because it may carry a password that is not
 * verified yet.
 */
const UNAUTHENTICATED_BYTES_MIN = 5 * MIB;
const UNAUTHENTICATED_SHARE = 1 / 8;
const TIMEOUT_CHECK_MS = 500;
const REPORT_MS = 60_000;
/** Connections may be charged this multiple of `bytesMax`, because an ordinary one takes a quarter of its charge. */
const CONNECTIONS_FACTOR = 2;

const MEMBERS_IDENTITY: CallerIdentity = { name: 'members', isUnauthenticated: false };

/**
 * Returns the default budget: a quarter of the heap beyond its first 64 MiB. The store may take the rest
 * (memory-quota.ts).
 */
export function budgetForHeap(heapBytes: number): number {
  return Math.floor(Math.min(4096 * MIB, Math.max(16 * MIB, (heapBytes - 64 * MIB) / 4)));
}

const unauthenticatedLimitOf = (limit: number): number => Math.ceil(limit * UNAUTHENTICATED_SHARE);
const refusalSuffix = (isForUnauthenticated: boolean): string =>
  isForUnauthenticated ? ' for unauthenticated callers' : '';

export class Budget implements BudgetPools {
  readonly memory: Pool;
  readonly requests: Pool;
  readonly connections: Pool;
  readonly unread: UnreadResponses;
  /** Health probes have their own pool, which evicts the oldest when full. So no other load can block a new probe. */
  readonly #probes: Pool;
  readonly #overflowQueue: OverflowQueue = new Map();
  readonly #options: BudgetOptions;
  /** Time of the last report of each reason. */
  readonly #reportedMs = new Map<string, number>();
  #isCheckScheduled = false;

  constructor(options: BudgetOptions) {
    const { requestsMax, connectionsMax, bytesMax = budgetForHeap(machineMemory().heapBytes) } = options;
    this.#options = options;
    this.memory = new Pool(bytesMax, {
      headroom: 1 / 4,
      userCost: COSTS.caller,
      unauthenticatedMax: (limit) =>
        Math.max(unauthenticatedLimitOf(limit), Math.min(UNAUTHENTICATED_BYTES_MIN, limit / 2)),
      refusal: (limit, isForUnauthenticated) =>
        this.#reportFull(
          `too many requests and watches: this member's heap allows ${limit} bytes${refusalSuffix(isForUnauthenticated)}`,
        ),
    });

    this.requests = new Pool(requestsMax, {
      headroom: 0,
      unauthenticatedMax: unauthenticatedLimitOf,
      refusal: (limit, isForUnauthenticated) =>
        this.#reportFull(
          `too many requests under way: QUORATE_HTTP_REQUESTS_MAX allows ${limit}${refusalSuffix(isForUnauthenticated)}`,
        ),
    });

    this.connections = new Pool(
      Math.min(connectionsMax, Math.floor((CONNECTIONS_FACTOR * bytesMax) / COSTS.connection)),
      {
        headroom: 0,
        unauthenticatedMax: unauthenticatedLimitOf,
        refusal: (limit) =>
          this.#reportFull(
            `too many connections: ${limit < connectionsMax ? "this member's heap" : 'QUORATE_HTTP_CONNECTIONS_MAX'} allows ${limit}`,
          ),
      },
    );

    this.#probes = new Pool(PROBE_BYTES_MAX, {
      headroom: 0,
      unauthenticatedMax: (limit) => limit,
      refusal: (limit) => `too many probes: health probes are limited to ${limit} bytes of memory on this member`,
    });

    this.unread = new UnreadResponses(options.unreadBytesMax ?? Math.floor(bytesMax / 2), (reason) =>
      this.#reportFull(reason),
    );
  }

  /**
   * Decides which caller a request is charged to. A user name counts only once it is authenticated, so nobody can spend
   * another's share.
   */
  reservationOptionsOf(sender: RequestSender): ReservationOptions {
    const identity = this.#identify(sender);
    const mayLogIn = identity.isUnauthenticated && sender.authorization !== undefined;
    const identify = mayLogIn ? () => this.#identify(sender) : undefined;
    const hasLongCredentials = (sender.authorization?.length ?? 0) > CREDENTIALS_KEPT_MAX;
    return { budget: this, pool: this.memory, identity, identify, hasLongCredentials };
  }

  /** The reservation options for an authenticated request from another member, such as a join. */
  get memberReservationOptions(): ReservationOptions {
    return { budget: this, pool: this.memory, identity: MEMBERS_IDENTITY };
  }

  probeReservationOptions(host: string): ReservationOptions {
    return {
      budget: this,
      pool: this.#probes,
      identity: { name: `probe ${host}`, isUnauthenticated: true },
      isAlwaysEvictable: true,
    };
  }

  /** Allocates a slot for a new connection. `close` is called if the connection is evicted. */
  openConnectionSlot(host: string, close: () => void): ConnectionSlot {
    return new ConnectionSlot(this.connections, this.#overflowQueue, this.#identify({ host }), close);
  }

  scheduleTimeoutCheck(): void {
    if (this.#isCheckScheduled) return;
    this.#isCheckScheduled = true;
    setTimeout(() => this.#checkTimeouts(), TIMEOUT_CHECK_MS).unref();
  }

  #reportFull(reason: string): string {
    const nowMs = performance.now();
    if (nowMs - (this.#reportedMs.get(reason) ?? -Infinity) >= REPORT_MS) {
      this.#reportedMs.set(reason, nowMs);
      this.#options.onFull?.(reason);
    }
    return reason;
  }

  #identify(sender: RequestSender): CallerIdentity {
    const user = this.#options.userOf?.(sender);
    if (typeof user === 'string') return { name: `user ${user}`, isUnauthenticated: false, isUser: true };
    return { name: `${user === null ? 'stranger' : 'address'} ${sender.host}`, isUnauthenticated: user === null };
  }

  #checkTimeouts(): void {
    const nowMs = performance.now();
    const { receiveTimeoutMs } = this.#options;
    const reason = `the request did not arrive in time: the limit is ${receiveTimeoutMs} ms (ROUTER_REQUEST_TIMEOUT)`;
    // The margin lets a route's own timeout come first.
    const lateMs = nowMs - receiveTimeoutMs - TIMEOUT_CHECK_MS;
    for (const { holder } of [this.memory, this.#probes].flatMap((pool) => pool.waitingSince(lateMs))) {
      if (holder instanceof Reservation && holder.lastProgressMs <= lateMs) holder.end(reason, 'late');
    }
    this.unread.dropStalled(nowMs);
    this.#isCheckScheduled = false;
    if (this.memory.used + this.#probes.used + this.unread.used > 0) this.scheduleTimeoutCheck();
  }
}
