/**
 * Limits the bandwidth of links. A link's channels send packets round-robin, as TCP connections share a wire, so a
 * heartbeat overtakes a large frame on another channel.
 */
import type { PeerChannel } from '@quorate/io';
import type { EventQueue } from '../schedule.js';

const PACKET_BYTES = 1_500;

interface Frame {
  bytesLeft: number;
  readonly onSent: () => void;
}

/** One direction between two members. */
interface Link {
  readonly bytesPerSecond: number;
  /** The frames of each busy channel. The first channel is sending a packet. */
  readonly waiting: Map<PeerChannel, Frame[]>;
}

export class ThrottledLinks {
  /** Total bytes sent over throttled links, including those still queued. */
  bytes = 0;
  readonly #schedule: EventQueue;
  readonly #links = new Map<string, Link>();

  constructor(schedule: EventQueue) {
    this.#schedule = schedule;
  }

  limit(from: number, to: number, bytesPerSecond: number): void {
    this.#links.set(`${from}>${to}`, { bytesPerSecond, waiting: new Map() });
  }

  readonly carry = (from: number, to: number, channel: PeerChannel, bytes: number, sent: () => void): void => {
    const link = this.#links.size === 0 ? undefined : this.#links.get(`${from}>${to}`);
    if (link === undefined) return sent();
    this.bytes += bytes;
    const wasIdle = link.waiting.size === 0;
    const frames = link.waiting.get(channel) ?? [];
    frames.push({ bytesLeft: bytes, onSent: sent });
    link.waiting.set(channel, frames);
    if (wasIdle) this.#sendPacket(link);
  };

  #sendPacket(link: Link): void {
    const [first] = link.waiting;
    if (first === undefined) return;
    const [channel, frames] = first;

    let bytes = 0;
    for (const frame of frames) {
      const taken = Math.min(frame.bytesLeft, PACKET_BYTES - bytes);
      frame.bytesLeft -= taken;
      bytes += taken;
      if (bytes === PACKET_BYTES) break;
    }

    this.#schedule.after((1_000 * bytes) / link.bytesPerSecond, () => {
      while (frames[0]?.bytesLeft === 0) frames.shift()?.onSent();
      link.waiting.delete(channel);
      if (frames.length > 0) link.waiting.set(channel, frames);
      this.#sendPacket(link);
    });
  }
}
