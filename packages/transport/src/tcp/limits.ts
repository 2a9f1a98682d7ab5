/** Limits of the network between members. */
import type { PeerChannel } from '@quorate/io';
import type { QueueLimits } from './frame-queue.js';

const MEBIBYTE = 1024 * 1024;

export interface TcpLimits {
  /** Longest frame that is sent or accepted. */
  readonly frameBytesMax: number;
  /** Limits of each peer's send queue, by channel. A full queue drops its oldest frames. */
  readonly queues: Readonly<Record<PeerChannel, QueueLimits>>;
  /**
   * Maximum bytes to buffer in a socket. Further frames wait in the send queue, where they can still be dropped.
   *
   * If the socket's high-water mark is higher than this value, the high-water mark is the limit.
   */
  readonly handoverBytes: number;
  /**
   * Handshake timeout in milliseconds. The accepting side waits this long for the peer's first message. The dialling
   * side has this long to connect and get a response.
   */
  readonly handshakeTimeoutMs: number;
  /** Interval between keepalives on idle connections, and between the receiver's acknowledgements. */
  readonly keepaliveMs: number;
  /** A connection is considered dead after this many milliseconds of silence in either direction. */
  readonly silenceMs: number;
  /** Initial reconnect backoff. Doubles with each failure up to backoffMaxMs, with 50% jitter. */
  readonly backoffFirstMs: number;
  readonly backoffMaxMs: number;
  /** Idle time after which the connection for snapshots is closed. */
  readonly snapshotIdleMs: number;
  /** Time that a closing socket gets to send the frames already written to it. */
  readonly closeGraceMs: number;
  /** Maximum number of inbound connections, including those still in the handshake. */
  readonly connectionsMax: number;
}

export const TCP_LIMITS: TcpLimits = {
  frameBytesMax: 32 * MEBIBYTE,
  queues: {
    control: { bytes: 4 * MEBIBYTE, frames: 65_536 },
    append: { bytes: 64 * MEBIBYTE, frames: 65_536 },
    snapshot: { bytes: 8 * MEBIBYTE, frames: 4096 },
  },
  handoverBytes: MEBIBYTE / 2,
  handshakeTimeoutMs: 3000,
  keepaliveMs: 1000,
  silenceMs: 5000,
  backoffFirstMs: 20,
  backoffMaxMs: 1000,
  snapshotIdleMs: 10_000,
  closeGraceMs: 250,
  connectionsMax: 1024,
};

/** Throws a RangeError if the limits contradict each other. */
export function checkTcpLimits(limits: TcpLimits): void {
  const relations: readonly (readonly [boolean, string])[] = [
    [
      limits.keepaliveMs > 0 && limits.silenceMs >= 3 * limits.keepaliveMs,
      'silenceMs must be at least three times keepaliveMs',
    ],
    [
      limits.backoffFirstMs > 0 && limits.backoffFirstMs <= limits.backoffMaxMs,
      'backoffFirstMs must be positive and at most backoffMaxMs',
    ],
    [limits.frameBytesMax > 0 && limits.frameBytesMax < 2 ** 32, 'frameBytesMax must fit into 32 bits'],
    [limits.handoverBytes > 0, 'handoverBytes must be positive'],
    [limits.handshakeTimeoutMs > 0, 'handshakeTimeoutMs must be positive'],
  ];
  for (const [isMet, message] of relations) if (!isMet) throw new RangeError(message);
}
checkTcpLimits(TCP_LIMITS);

/** Counters of all connections with one member. Bytes include frame headers. */
export interface PeerCounters {
  sentBytes: number;
  sentFrames: number;
  receivedBytes: number;
  receivedFrames: number;
  /** Number of frames dropped before being written to a socket. */
  droppedFrames: number;
  /** Number of failed or refused connection attempts. */
  dialFailures: number;
  /** Number of established connections that were lost. */
  disconnects: number;
}

export function peerCounters(): PeerCounters {
  return {
    sentBytes: 0,
    sentFrames: 0,
    receivedBytes: 0,
    receivedFrames: 0,
    droppedFrames: 0,
    dialFailures: 0,
    disconnects: 0,
  };
}
