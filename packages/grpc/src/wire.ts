/**
 * The parts of HTTP/2 that the client shares with the server: frames, HPACK and output buffers. This module loads no
 * server code.
 */

export * from './common/protocol.js';
export { Inbox } from './grpc/inbox.js';
export { BlockCache } from './hpack/block-cache.js';
export { ENTRY_OVERHEAD_BYTES, HpackDecoder, TABLE_BYTES_DEFAULT } from './hpack/decoder.js';
export { pushInteger, pushString } from './hpack/encoder.js';
export { STATIC_ENTRIES } from './hpack/static-table.js';
export { CallQueue } from './http2/call-queue.js';
export { CallTable } from './http2/call-table.js';
export { ControlWriter, PING_BYTES } from './http2/control-writer.js';
export { FrameReader, type FrameSink } from './http2/frame-reader.js';
export { Output, OutputPool } from './http2/output.js';
export { PartialHeaderBlock } from './http2/partial-header-block.js';
export { type PeerSettings, parsePeerSettings, settingsPayload } from './http2/settings.js';
