/**
 * Delivers network frames to one member process. Frames can be delayed by kind, or recorded and replayed much later.
 * Delayed and recorded frames are lost when the process ends, as its connections would be.
 */

import type { PeerChannel } from '@quorate/io';
import type { MemberId } from '@quorate/raft';

interface Frame {
  readonly from: MemberId;
  readonly channel: PeerChannel;
  readonly bytes: Uint8Array;
}

export type Deliver = (from: MemberId, channel: PeerChannel, bytes: Uint8Array) => void;

/** Maximum number of frames recorded for replay. */
const RECORDED_FRAMES_MAX = 256;

export class FrameInbox {
  readonly #deliver: Deliver;
  #isDelayed: ((from: MemberId, channel: PeerChannel) => boolean) | undefined;
  readonly #delayed: Frame[] = [];
  #recordedFrames: Frame[] | undefined;

  constructor(deliver: Deliver) {
    this.#deliver = deliver;
  }

  /** Handles an incoming frame. `bytes` is valid only during this call. */
  frame(from: MemberId, channel: PeerChannel, bytes: Uint8Array): void {
    if (this.#recordedFrames !== undefined && this.#recordedFrames.length < RECORDED_FRAMES_MAX) {
      this.#recordedFrames.push({ from, channel, bytes: bytes.slice() });
    }
    if (this.#isDelayed?.(from, channel) === true) this.#delayed.push({ from, channel, bytes: bytes.slice() });
    else this.#deliver(from, channel, bytes);
  }

  /** Delays matching frames until release(). */
  delay(matches: (from: MemberId, channel: PeerChannel) => boolean): void {
    this.#isDelayed = matches;
  }

  /** Delivers the delayed frames in their order and stops delaying. */
  release(): void {
    this.#isDelayed = undefined;
    for (const { from, channel, bytes } of this.#delayed.splice(0)) this.#deliver(from, channel, bytes);
  }

  /** Records frames from now on. */
  startRecording(): void {
    this.#recordedFrames ??= [];
  }

  /** Delivers the recorded frames again, in their order, and forgets them. */
  replay(): void {
    const remembered = this.#recordedFrames ?? [];
    this.#recordedFrames = undefined;
    for (const { from, channel, bytes } of remembered) this.#deliver(from, channel, bytes);
  }
}
