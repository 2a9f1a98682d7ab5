/**
 * Periodically measures the round-trip time to every other member, on both leaders and followers.
 * Each probe opens a new connection, sends one query (transport/src/tcp/query.ts), and divides the elapsed time by the
 * number of round trips involved.
 */

import type { PeerAddress } from '@quorate/io';
import { clearTimer, nodePlatform, realSetTimeout, systemClock } from '@quorate/io/node';
import { queryPeer, type Transport } from '@quorate/transport/tcp';
import { exponentialBuckets, Histogram } from './histogram.js';
import type { HistogramSnapshot } from './interface/metrics.js';

/** Milliseconds between round-trip probes. etcd uses the same interval. */
const INTERVAL_MS = 4_000;
/**
 * Milliseconds between round-trip probes over TLS. These probes are rarer, because each handshake blocks the main
 * threads of both members for several milliseconds.
 */
const SECURE_INTERVAL_MS = 30_000;
const TIMEOUT_MS = 3_000;
const BOUNDS_SECONDS = exponentialBuckets(0.0001, 16);

export class RoundTrips {
  readonly #peers: () => readonly PeerAddress[];
  readonly #transport: Transport;
  readonly #seconds = new Map<number, Histogram>();
  /** The result of the latest probe of each member, in milliseconds. */
  readonly #latestMs = new Map<number, number>();
  readonly #stop = new AbortController();
  #timer: NodeJS.Timeout | undefined;

  constructor(peers: () => readonly PeerAddress[], transport: Transport) {
    this.#peers = peers;
    this.#transport = transport;
  }

  /** Measures now, and then periodically until close(). */
  measure(): void {
    if (this.#stop.signal.aborted) return;
    for (const peer of this.#peers()) void this.#ask(peer);
    this.#timer = realSetTimeout(
      () => this.measure(),
      this.#transport.isSecure ? SECURE_INTERVAL_MS : INTERVAL_MS,
    ).unref();
  }

  close(): void {
    this.#stop.abort();
    clearTimer(this.#timer);
  }

  of(id: number): HistogramSnapshot {
    return this.#histogram(id).snapshot();
  }

  /** The latest round-trip times by member id, without the members whose latest probe failed. */
  latestMs(): Readonly<Record<number, number>> {
    return Object.fromEntries(this.#latestMs);
  }

  async #ask({ id, address }: PeerAddress): Promise<void> {
    const begunMs = systemClock.nowMs();
    try {
      await queryPeer(nodePlatform, address, 0, TIMEOUT_MS, this.#stop.signal, this.#transport);
    } catch {
      // Record nothing for a failed probe. Other metrics already show unreachable members.
      this.#latestMs.delete(id);
      return;
    }

    // TCP's handshake and the query take one round trip each. So does the TLS 1.3 handshake, or else the proof of the
    // join token.
    const roundTrips = this.#transport.isSecure || this.#transport.token !== undefined ? 3 : 2;
    const milliseconds = (systemClock.nowMs() - begunMs) / roundTrips;
    this.#latestMs.set(id, milliseconds);
    this.#histogram(id).observe(milliseconds / 1000);
  }

  #histogram(id: number): Histogram {
    let histogram = this.#seconds.get(id);
    if (histogram === undefined) {
      histogram = new Histogram(BOUNDS_SECONDS);
      this.#seconds.set(id, histogram);
    }
    return histogram;
  }
}
