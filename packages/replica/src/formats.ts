/** The formats of a member's files and of the messages between members, for this repository's own packages. */

export { FrameParser } from './adapters/tcp/framing.js';
export { decodeHello, HandshakeReader, type Hello } from './adapters/tcp/handshake.js';
export { TCP_LIMITS } from './adapters/tcp/limits.js';
export { WalError } from './wal/format/errors.js';
export { WAL_DIRECTORY } from './wal/format/segment.js';
export type { SnapshotHeader } from './wal/format/snapshot-header.js';
export { SnapshotUnframer } from './wal/format/snapshot-stream.js';
export { FORMER_IDENTITY_FILE, IDENTITY_FILE } from './wal/identity.js';
export { RAFT_CODES } from './wire/codes.js';
export { decodePeerMessage, VERSIONS, type WireMessage } from './wire/index.js';
