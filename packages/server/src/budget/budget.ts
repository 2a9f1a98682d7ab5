/** Accounts for and limits the memory, requests and connections that clients use, over all protocols (docs/internals/decisions/0038). */
import { memoryThere } from '@quorate/replica/starting';
import { BudgetClaim, type ClaimTerms, type Ledgers } from './claim.js';
import { Pool, type Who } from './pool.js';
import { type Lobby, Seat } from './seat.js';
import { Unread } from './unread.js';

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
  /** Returns the user that the credentials authenticate, `null` if there is none, or undefined if no login is needed. */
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

type Thing = 'grpcCall' | 'grpcStream' | 'httpRequest' | 'http2Bridge' | 'watch' | 'renewal' | 'connection' | 'caller';

/** Fixed memory charge for each kind of resource, in bytes. Headers, keys and bodies are charged in addition. */
export const COSTS: Readonly<Record<Thing, number>> = {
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
/** Minimum budget for unauthenticated callers. The largest request must fit, because it may carry a password that is not verified yet. */
const STRANGER_BYTES_MIN = 5 * MIB;
const STRANGERS_SHARE = 1 / 8;
const SWEEP_MS = 500;
const REPORT_MS = 60_000;
/** Connections may be charged this multiple of `bytesMax`, because an ordinary one takes a quarter of its charge. */
const CONNECTIONS_FACTOR = 2;

const MEMBERS: Who = { name: 'members', isStranger: false };

/** Returns the default budget: a quarter of the heap beyond its first 64 MiB. The store may take the rest (memory-quota.ts). */
export function bytesOfHeap(heapBytes: number): number {
  return Math.floor(Math.min(4096 * MIB, Math.max(16 * MIB, (heapBytes - 64 * MIB) / 4)));
}

const strangersOf = (limit: number): number => Math.ceil(limit * STRANGERS_SHARE);
const whose = (isForStrangers: boolean): string => (isForStrangers ? ' for callers without a login' : '');

export class Budget implements Ledgers {
  readonly memory: Pool;
  readonly requests: Pool;
  readonly connections: Pool;
  readonly unread: Unread;
  /** Health probes have their own pool, which evicts the oldest when full. So no other load can block a new probe. */
  readonly #probes: Pool;
  readonly #lobby: Lobby = new Map();
  readonly #options: BudgetOptions;
  /** Time of the last report of each reason. */
  readonly #reportedMs = new Map<string, number>();
  #isSweepDue = false;

  constructor(options: BudgetOptions) {
    const { requestsMax, connectionsMax, bytesMax = bytesOfHeap(memoryThere().heapBytes) } = options;
    this.#options = options;
    this.memory = new Pool(bytesMax, {
      headroom: 1 / 4,
      userCost: COSTS.caller,
      strangersMax: (limit) => Math.max(strangersOf(limit), Math.min(STRANGER_BYTES_MIN, limit / 2)),
      refusal: (limit, isForStrangers) =>
        this.#reported(
          `too many requests and watches: this member's heap allows ${limit} bytes${whose(isForStrangers)}`,
        ),
    });
    this.requests = new Pool(requestsMax, {
      headroom: 0,
      strangersMax: strangersOf,
      refusal: (limit, isForStrangers) =>
        this.#reported(
          `too many requests under way: QUORATE_HTTP_REQUESTS_MAX allows ${limit}${whose(isForStrangers)}`,
        ),
    });
    this.connections = new Pool(
      Math.min(connectionsMax, Math.floor((CONNECTIONS_FACTOR * bytesMax) / COSTS.connection)),
      {
        headroom: 0,
        strangersMax: strangersOf,
        refusal: (limit) =>
          this.#reported(
            `too many connections: ${limit < connectionsMax ? "this member's heap" : 'QUORATE_HTTP_CONNECTIONS_MAX'} allows ${limit}`,
          ),
      },
    );
    this.#probes = new Pool(PROBE_BYTES_MAX, {
      headroom: 0,
      strangersMax: (limit) => limit,
      refusal: (limit) => `too many probes: this member allows ${limit} bytes for them`,
    });
    this.unread = new Unread(options.unreadBytesMax ?? Math.floor(bytesMax / 2), (reason) => this.#reported(reason));
  }

  /**
   * Decides which caller a request is charged to. A user name counts only once it is authenticated, so nobody can spend another's share.
   */
  termsOf(sender: RequestSender): ClaimTerms {
    const who = this.#whoIs(sender);
    const mayLogIn = who.isStranger && sender.authorization !== undefined;
    const identify = mayLogIn ? () => this.#whoIs(sender) : undefined;
    const isBulky = (sender.authorization?.length ?? 0) > CREDENTIALS_KEPT_MAX;
    return { ledgers: this, pool: this.memory, who, identify, isBulky };
  }

  /** The reservation options for an authenticated request from another member, such as a join. */
  get memberTerms(): ClaimTerms {
    return { ledgers: this, pool: this.memory, who: MEMBERS };
  }

  probeTerms(host: string): ClaimTerms {
    return { ledgers: this, pool: this.#probes, who: { name: `probe ${host}`, isStranger: true }, isExpendable: true };
  }

  /** Allocates a slot for a new connection. `close` is called if the connection is evicted. */
  seat(host: string, close: () => void): Seat {
    return new Seat(this.connections, this.#lobby, this.#whoIs({ host }), close);
  }

  watchTime(): void {
    if (this.#isSweepDue) return;
    this.#isSweepDue = true;
    setTimeout(() => this.#sweep(), SWEEP_MS).unref();
  }

  #reported(reason: string): string {
    const nowMs = performance.now();
    if (nowMs - (this.#reportedMs.get(reason) ?? -Infinity) >= REPORT_MS) {
      this.#reportedMs.set(reason, nowMs);
      this.#options.onFull?.(reason);
    }
    return reason;
  }

  #whoIs(sender: RequestSender): Who {
    const user = this.#options.userOf?.(sender);
    if (typeof user === 'string') return { name: `user ${user}`, isStranger: false, isUser: true };
    return { name: `${user === null ? 'stranger' : 'address'} ${sender.host}`, isStranger: user === null };
  }

  #sweep(): void {
    const nowMs = performance.now();
    const { receiveTimeoutMs } = this.#options;
    const reason = `the request did not arrive in time: ROUTER_REQUEST_TIMEOUT allows ${receiveTimeoutMs} ms`;
    // The margin lets a route's own timeout come first.
    const lateMs = nowMs - receiveTimeoutMs - SWEEP_MS;
    for (const { holder } of [this.memory, this.#probes].flatMap((pool) => pool.waitingSince(lateMs))) {
      if (holder instanceof BudgetClaim && holder.movedMs <= lateMs) holder.end(reason, 'late');
    }
    this.unread.sweep(nowMs);
    this.#isSweepDue = false;
    if (this.memory.used + this.#probes.used + this.unread.used > 0) this.watchTime();
  }
}
