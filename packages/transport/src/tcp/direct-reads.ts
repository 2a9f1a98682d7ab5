/**
 * Makes a socket cheaper to read from. When each chunk holds one small message, Node's own work per chunk costs as much
 * as handling the message. This module avoids two parts of that work.
 *
 * First, for each chunk a Node.js stream updates its buffer state and schedules a process.nextTick() to ask for more
 * data. A flowing socket needs neither step, because it keeps reading until push() returns false. So this module emits
 * the chunk at once.
 *
 * Second, for each chunk Node.js allocates 64 KiB, shrinks that memory, and later frees it in the garbage collector.
 * The `onread` option reads into a given buffer instead. net.Server does not offer that option for accepted sockets, so
 * this module sets the option's internal fields. If a release of Node.js lacks these fields, the socket keeps
 * allocating its chunks.
 */
import type { Readable } from 'node:stream';

/**
 * The part of a socket that readDirectly() changes. Node's Socket type cannot be used here, because some packages that
 * import this declaration lack Node's type definitions.
 */
export interface Pushable {
  push(chunk: unknown): boolean;
}

interface Internals extends Pushable {
  readonly encrypted?: boolean;
  readonly _handle?: { readonly useUserBuffer?: (buffer: Uint8Array) => void } | null;
  [field: symbol]: unknown;
}

/**
 * Maximum bytes per socket read. Client connections use `small`, so that one busy client cannot hold up the others.
 * Connections between members use `large`, so that one read can hold a whole frame.
 */
const CHUNK_BYTES_MAX = { small: 64 * 1024, large: 512 * 1024 };
/** All sockets share this buffer, because each read is handled before the next one begins. */
const sharedBuffer = Buffer.allocUnsafeSlow(CHUNK_BYTES_MAX.large);
/**
 * Node's internal symbols for two socket fields: the buffer and the callback of the `onread` option. The symbols are
 * the same for all sockets.
 */
let fields: readonly (symbol | undefined)[] | undefined;

/**
 * Makes the socket read into a shared buffer. Each chunk is then valid only during its `data` event, so listeners must
 * copy the bytes that they keep.
 *
 * The socket must not have an encoding. Pausing and backpressure work as usual.
 */
export function readDirectly(socket: Pushable, chunks: 'small' | 'large' = 'small'): void {
  // The socket's owner may have replaced push() too, to bound what a paused socket keeps.
  const originalPush = socket.push.bind(socket);
  socket.push = function (this: Readable, chunk) {
    if (chunk === null || !isFlowing(this)) return originalPush(chunk);
    this.emit('data', chunk);
    return true;
  };

  const internals = socket as Internals;
  const handle = internals._handle;
  fields ??= ['kBuffer', 'kBufferCb'].map((name) =>
    Object.getOwnPropertySymbols(socket).find(({ description }) => description === name),
  );
  const [buffer, callback] = fields;
  if (buffer === undefined || callback === undefined || handle?.useUserBuffer === undefined) return;
  // Do not use the shared read buffer for TLS sockets. A TLS socket can deliver incoming data during a write call, and
  // so overwrite a chunk that another socket's listener is still reading.
  if (internals.encrypted === true) return;

  const target = sharedBuffer.subarray(0, CHUNK_BYTES_MAX[chunks]);
  internals[buffer] = target;
  internals[callback] = onRead;
  handle.useUserBuffer(target);
}

function isFlowing(socket: Readable): boolean {
  return socket.readableFlowing === true && socket.readableLength === 0;
}

function onRead(this: Readable, length: number): boolean {
  const chunk = sharedBuffer.subarray(0, length);
  // Copy a chunk that must wait in the stream's buffer, because the next read overwrites the shared buffer.
  if (!isFlowing(this)) return this.push(Buffer.from(chunk));
  this.emit('data', chunk);
  return true;
}
