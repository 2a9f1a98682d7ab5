/**
 * Output buffering for one connection.
 *
 * Frames are copied into blocks from a pool shared by all connections. At the end of the event-loop iteration, flush()
 * writes the blocks to the socket together.
 *
 * Blocks go back to the pool once the socket has written them. An unencrypted socket usually writes synchronously, so
 * its blocks can be returned right after write(), without a write callback. Avoiding callbacks has two benefits:
 * - Each callback would cost a process.nextTick().
 * - The first callback would make V8 discard its optimized code for all socket writes.
 */
import type { Socket } from 'node:net';

/** Large enough for two maximum-size DATA frames plus some small frames. */
const BLOCK_BYTES = 33_792;
const BLOCKS_POOLED_MAX = 64;
const NO_BYTES = Buffer.alloc(0);

/**
 * Output is flushed before the end of the event-loop iteration once this many bytes are buffered. `isBlocked` sees only
 * flushed bytes, so it would otherwise report backpressure too late.
 */
const BUFFERED_BYTES_MAX = 262_144;

export class OutputPool {
  readonly #free: Buffer[] = [];

  take(bytes: number): Buffer {
    if (bytes > BLOCK_BYTES) return Buffer.allocUnsafeSlow(bytes);
    return this.#free.pop() ?? Buffer.allocUnsafeSlow(BLOCK_BYTES);
  }

  give(block: Buffer): void {
    if (block.length === BLOCK_BYTES && this.#free.length < BLOCKS_POOLED_MAX) this.#free.push(block);
  }
}

export interface OutputDependencies {
  readonly pool: OutputPool;
  /** Schedules flush() for the end of this event-loop iteration. */
  scheduleFlush(): void;
  /** Called when the socket has completed a write. If this method is present, every write has a callback. */
  written?(): void;
}

/** An output buffer from the pool, and the number of its bytes that are filled with frames. */
interface FilledBlock {
  readonly block: Buffer;
  readonly bytes: number;
}

export class Output {
  /** Write position in the buffer returned by reserve(). */
  offset = 0;
  bytesWritten = 0;
  isScheduled = false;
  readonly #socket: Socket;
  readonly #usesCallbacks: boolean;
  readonly #deps: OutputDependencies;
  readonly #highWaterBytes: number;
  #block: Buffer | undefined;
  #filledBlocks: FilledBlock[] = [];
  #filledBytes = 0;

  /**
   * `socket` must be a real TCP, Unix or TLS socket, because this class reuses a buffer as soon as its write completes.
   * Other kinds of stream may keep using a buffer after that.
   */
  constructor(socket: Socket, deps: OutputDependencies, highWaterBytes: number) {
    this.#socket = socket;
    this.#usesCallbacks = 'encrypted' in socket || deps.written !== undefined;
    this.#deps = deps;
    this.#highWaterBytes = highWaterBytes;
  }

  /** Whether the socket is backed up. If so, send no more DATA frames until the socket emits `drain`. */
  get isBlocked(): boolean {
    return this.#socket.writableNeedDrain && this.#socket.writableLength >= this.#highWaterBytes;
  }

  /**
   * Returns a block that has enough free space, starting at `this.offset`. The caller writes its data there and then
   * advances `this.offset`.
   */
  reserve(bytes: number): Buffer {
    if (!this.isScheduled) this.schedule();
    if (this.#block !== undefined) {
      if (this.#block.length - this.offset >= bytes) return this.#block;
      this.#filledBlocks.push({ block: this.#block, bytes: this.offset });
      this.#filledBytes += this.offset;
      this.offset = 0;
      this.#block = undefined;
      if (this.#filledBytes >= BUFFERED_BYTES_MAX) this.#write();
    }
    this.#block = this.#deps.pool.take(bytes);
    return this.#block;
  }

  /** Schedules flush() for the end of this event-loop iteration, unless already scheduled. */
  schedule(): void {
    if (this.isScheduled) return;
    this.isScheduled = true;
    this.#deps.scheduleFlush();
  }

  flush(): void {
    this.isScheduled = false;
    this.#write();
  }

  #write(): void {
    if (this.#block !== undefined) {
      if (this.offset > 0) this.#filledBlocks.push({ block: this.#block, bytes: this.offset });
      else this.#deps.pool.give(this.#block);
      this.#filledBytes += this.offset;
      this.#block = undefined;
      this.offset = 0;
    }

    if (this.#filledBlocks.length === 0) return;
    const blocks = this.#filledBlocks;
    this.#filledBlocks = [];
    this.bytesWritten += this.#filledBytes;
    this.#filledBytes = 0;

    const socket = this.#socket;
    if (!socket.writable) return;
    const last = blocks[blocks.length - 1] as FilledBlock;
    const isCorked = blocks.length > 1;
    if (isCorked) socket.cork();
    for (const filled of blocks) {
      const written = this.#usesCallbacks && filled === last ? this.#recycleLater(blocks) : undefined;
      socket.write(filled.block.subarray(0, filled.bytes), written);
    }
    if (isCorked) socket.uncork();

    // If a write failed, the socket is no longer writable. Leave the blocks to the garbage collector then, instead of
    // returning them to the pool.
    if (this.#usesCallbacks || !socket.writable) return;
    if (socket.writableLength === 0) this.#recycle(blocks);
    // The socket is still writing these blocks. Queue an empty write behind them, whose callback returns them to the
    // pool. A single block is not worth the extra write, and is left to the garbage collector.
    else if (isCorked) socket.write(NO_BYTES, this.#recycleLater(blocks));
  }

  /** Returns a callback for socket.write(). */
  #recycleLater(blocks: readonly FilledBlock[]): (error: Error | null | undefined) => void {
    return (error) => {
      if (error) return;
      this.#recycle(blocks);
      this.#deps.written?.();
    };
  }

  #recycle(blocks: readonly FilledBlock[]): void {
    for (const { block } of blocks) this.#deps.pool.give(block);
  }
}
