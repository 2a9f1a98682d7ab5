/**
 * A bounded queue of outgoing frames for one peer and channel. When full, it drops the oldest frames: Raft's newest
 * messages matter most, and lost messages are resent. The simulated network uses this queue too.
 */

/** Size limits of one queue. The newest frame is never dropped, even if that frame alone exceeds `bytes`. */
export interface QueueLimits {
  readonly bytes: number;
  readonly frames: number;
}

export interface QueuedFrame {
  readonly chunks: readonly Uint8Array[];
  readonly bytes: number;
}

/**
 * The queue's array is compacted once this many frames have been dequeued and at least half of its slots are unused.
 */
const COMPACT_FRAMES = 1024;

export class FrameQueue {
  readonly #limits: QueueLimits;
  #frames: (QueuedFrame | undefined)[] = [];
  #head = 0;
  #bytes = 0;

  constructor(limits: QueueLimits) {
    this.#limits = limits;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get length(): number {
    return this.#frames.length - this.#head;
  }

  /** Appends a frame. Returns how many older frames were dropped to make room. */
  push(frame: QueuedFrame): number {
    this.#frames.push(frame);
    this.#bytes += frame.bytes;
    let dropped = 0;
    while (this.length > 1 && (this.#bytes > this.#limits.bytes || this.length > this.#limits.frames)) {
      this.shift();
      dropped += 1;
    }
    return dropped;
  }

  /** Takes the oldest frame. */
  shift(): QueuedFrame | undefined {
    const frame = this.#frames[this.#head];
    if (frame === undefined) return undefined;
    this.#frames[this.#head] = undefined;
    this.#head += 1;
    this.#bytes -= frame.bytes;
    if (this.#head >= COMPACT_FRAMES && this.#head >= this.length) {
      this.#frames = this.#frames.slice(this.#head);
      this.#head = 0;
    }
    return frame;
  }

  /** Drops all frames and returns how many there were. */
  clear(): number {
    const dropped = this.length;
    this.#frames = [];
    this.#head = 0;
    this.#bytes = 0;
    return dropped;
  }
}

export function frameBytes(chunks: readonly Uint8Array[]): number {
  let bytes = 0;
  for (const chunk of chunks) bytes += chunk.length;
  return bytes;
}
