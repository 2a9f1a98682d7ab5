/** Defines the server's limits and their defaults, and checks that the limits are consistent. */
import type { Socket } from 'node:net';
import type { Accountant } from './reservations.js';

export interface GrpcServerOptions {
  /**
   * Maximum size of a request message, checked both before and after decompression. Default 2 MiB: etcd's request limit
   * of 1.5 MiB plus 512 KiB of overhead.
   */
  readonly messageBytesMax?: number | undefined;
  /** Maximum open connections. Additional connections are closed immediately. Default 10,000. */
  readonly connectionsMax?: number | undefined;
  /**
   * Maximum open calls per connection (SETTINGS_MAX_CONCURRENT_STREAMS). Default 65,536, because a gateway may open one
   * call for each of its many watches.
   */
  readonly callsPerConnectionMax?: number | undefined;
  /** Maximum decoded size of a request's headers, counting 32 extra bytes per field (RFC 9113 6.5.2). Default 1 MiB. */
  readonly headerListBytesMax?: number | undefined;
  /** Maximum encoded size of a request's headers, summed over all frames. Default 1 MiB. */
  readonly headerBlockBytesMax?: number | undefined;
  /** Flow-control window of each call, in bytes (SETTINGS_INITIAL_WINDOW_SIZE). Default 256 KiB. */
  readonly callWindowBytes?: number | undefined;
  /**
   * Flow-control window of each connection: the bytes that a client may send before it must wait for a WINDOW_UPDATE.
   * Default 1 MiB.
   */
  readonly connectionWindowBytes?: number | undefined;
  /**
   * Maximum bytes buffered per connection for incomplete messages, paused calls and large metadata. A call that exceeds
   * the limit fails. Default 32 MiB.
   */
  readonly heldBytesMax?: number | undefined;
  /**
   * High-water mark of a call's send queue. Default 64 KiB. send() returns false while the queue is above the mark.
   * onDrain fires when the queue has shrunk to half the mark.
   */
  readonly callQueueBytesHigh?: number | undefined;
  /**
   * Limit on the response bytes that a connection has queued for its client. Default 4 MiB. Above the limit, the server
   * defers large responses.
   *
   * Streaming calls may queue eight times as much, but only while all connections together use at most half of
   * `serverQueueBytesMax`.
   */
  readonly queueBytesMax?: number | undefined;
  /**
   * Limit on the response bytes queued across all connections. Default 512 MiB. Above the limit, the server:
   *
   * - defers large responses
   * - aborts calls whose clients have stopped reading, starting with the call that has been stalled longest
   */
  readonly serverQueueBytesMax?: number | undefined;
  /** Timeout after which a call is aborted if its client has stopped reading the response. Default 60 s. */
  readonly unreadMs?: number | undefined;
  /** The server stops sending DATA frames while a socket's write queue exceeds this many bytes. Default 256 KiB. */
  readonly socketQueueBytesHigh?: number | undefined;
  /** The server stops reading from a socket while its write queue exceeds this many bytes. Default 1 MiB. */
  readonly socketQueueBytesMax?: number | undefined;
  /** Time allowed for a new client to send its HTTP/2 preface and settings. Default 10 s. */
  readonly handshakeMs?: number | undefined;
  /** The server pings a client that has been silent for this long. Default 2 h, as in etcd. */
  readonly keepAliveIntervalMs?: number | undefined;
  /** How long to wait for a reply to a keep-alive ping before closing the connection. Default 20 s, as in etcd. */
  readonly keepAliveTimeoutMs?: number | undefined;
  /**
   * Minimum interval between client pings. Default 5 s, as in etcd. The server disconnects a client after three pings
   * that arrive too soon. Sending response data to the client resets the count.
   */
  readonly pingIntervalMsMin?: number | undefined;
  /**
   * Rate limit for calls that a client cancels right after starting them. Default: a burst of 10,000, then 2,000 per
   * second.
   */
  readonly cancelBurst?: number | undefined;
  readonly cancelsPerSecond?: number | undefined;
  /**
   * Rate limit for frames that carry no request or data, such as settings and pings. Default: a burst of 100,000, then
   * 20,000/s.
   */
  readonly idleFrameBurst?: number | undefined;
  readonly idleFramesPerSecond?: number | undefined;
  /** How long to keep the socket open after a connection error, so that the client can read the reason. Default 1 s. */
  readonly lingerMs?: number | undefined;
  /**
   * Called when a handler throws, after the call has failed with INTERNAL. By default, the error is rethrown as an
   * uncaught exception.
   */
  readonly onHandlerError?: ((error: unknown) => void) | undefined;
  /** Returns the object that reserves memory for a new connection's calls and buffers. @internal */
  readonly accountantOf?: ((socket: Socket) => Accountant) | undefined;
  /**
   * Adds the cause to the message of a missed deadline. Calls then end a little early, so that the message arrives
   * before the client's own timer fires. @internal
   */
  readonly explainDeadline?: ((message: string) => string) | undefined;
}

export type ServerLimits = Readonly<
  Record<Exclude<keyof GrpcServerOptions, 'onHandlerError' | 'accountantOf' | 'explainDeadline'>, number>
>;

const KIB = 1024;
const MIB = 1024 * KIB;

const DEFAULTS: ServerLimits = {
  messageBytesMax: 2 * MIB,
  connectionsMax: 10_000,
  callsPerConnectionMax: 65_536,
  headerListBytesMax: MIB,
  headerBlockBytesMax: MIB,
  callWindowBytes: 256 * KIB,
  connectionWindowBytes: MIB,
  heldBytesMax: 32 * MIB,
  callQueueBytesHigh: 64 * KIB,
  queueBytesMax: 4 * MIB,
  serverQueueBytesMax: 512 * MIB,
  unreadMs: 60_000,
  socketQueueBytesHigh: 256 * KIB,
  socketQueueBytesMax: MIB,
  handshakeMs: 10_000,
  keepAliveIntervalMs: 7_200_000,
  keepAliveTimeoutMs: 20_000,
  pingIntervalMsMin: 5_000,
  cancelBurst: 10_000,
  cancelsPerSecond: 2_000,
  idleFrameBurst: 100_000,
  idleFramesPerSecond: 20_000,
  lingerMs: 1_000,
};

/** Adds the defaults. Throws a RangeError for invalid or contradictory limits. */
export function resolveLimits(options: GrpcServerOptions): ServerLimits {
  const limits: Record<string, number> = { ...DEFAULTS };
  for (const name of Object.keys(DEFAULTS)) {
    const value = (options as Readonly<Record<string, unknown>>)[name] ?? limits[name];
    if (typeof value !== 'number' || !(value >= 1) || value > Number.MAX_SAFE_INTEGER) {
      throw new RangeError(`option "${name}" must be a number greater than or equal to 1`);
    }
    limits[name] = value;
  }

  const resolved = limits as unknown as ServerLimits;
  check(
    resolved.callWindowBytes <= 0x7fffffff && resolved.connectionWindowBytes <= 0x7fffffff,
    'flow-control windows must not exceed 2^31-1 bytes',
  );
  check(resolved.connectionWindowBytes >= 65_535, 'connectionWindowBytes must be at least 65,535 (RFC 9113 6.9.2)');
  check(resolved.heldBytesMax >= 2 * resolved.messageBytesMax, 'heldBytesMax must be at least twice messageBytesMax');
  check(
    resolved.socketQueueBytesMax >= resolved.socketQueueBytesHigh,
    'socketQueueBytesMax must be at least socketQueueBytesHigh',
  );
  return resolved;
}

function check(isTrue: boolean, message: string): void {
  if (!isTrue) throw new RangeError(message);
}
