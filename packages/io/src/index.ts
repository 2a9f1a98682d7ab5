/**
 * The interfaces through which a member reaches its machine, and the rules for locking a data directory. Nothing here
 * needs Node.js.
 */

export type { Clock, WallClock } from './interfaces/clock.js';
export { type Disk, type DiskDone, DiskError, type DiskErrorCode } from './interfaces/disk.js';
export type { EventLoop, Timer } from './interfaces/event-loop.js';
export type { Platform } from './interfaces/index.js';
export {
  CHANNELS,
  type Network,
  type NetworkInput,
  type PeerAddress,
  type PeerChannel,
  type PeerHandshake,
  type PeerRefusal,
} from './interfaces/network.js';
export type { Random, RandomStream } from './interfaces/random.js';
export { CIPHER_SUITES } from './interfaces/tls-ciphers.js';
export type { TlsOptions } from './interfaces/tls-options.js';
export { noTrace, type Trace, type TraceEventName, type TraceEvents, type Tracer } from './interfaces/trace.js';
export { LockRenewer, type Ownership } from './ownership/ownership.js';
export { type ForeignLockFiles, Takeover } from './ownership/takeover.js';
