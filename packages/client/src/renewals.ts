/**
 * Renews leases over gRPC. The lease keeper's renewals share one stream, as in etcd's clients. If that stream fails or
 * stops responding, the renewals on it fail, and the keeper sends them again at the next endpoint. Renewing a lease
 * twice is harmless.
 *
 * A renewal that is late is also sent over a spare connection. On a slow link, megabytes of the program's own requests
 * or responses may be ahead of it, partly in the kernel's buffers, where nothing can overtake them.
 */

import { systemClock } from '@quorate/api';
import { GRPC_CODES, type LeaseKeepAliveRequest, type LeaseKeepAliveResponse, SERVICES } from '@quorate/proto';
import type { ClientCallOptions } from './arguments/options.js';
import type { Calls } from './calls/calls.js';
import type { ClientStream } from './calls/stream.js';
import { retryStreamOpen } from './calls/stream-retry.js';
import type { GrpcError } from './common/errors.js';
import { grpcError, isTransient } from './common/errors.js';
import { abandonCall } from './transport/grpc-call.js';

const KEEP_ALIVE = SERVICES['etcdserverpb.Lease'].LeaseKeepAlive;
/**
 * A member cannot renew leases without a leader. This metadata asks the member to close the stream whenever there is no
 * leader.
 */
const REQUIRE_LEADER = { hasleader: 'true' };

/** Fraction of a renewal's timeout after which it is also sent over the spare connection. */
const HEDGE_AFTER_FRACTION = 1 / 3;

interface Waiter {
  resolve(seconds: number): void;
  reject(error: unknown): void;
}

/** One stream of renewals, from the attempt to open it until its end. */
interface RenewalStream {
  readonly ended: AbortController;
  /** The renewals of each lease, oldest first. The response to an old one must not confirm a newer one. */
  readonly waiters: Map<bigint, Waiter[]>;
  stream?: ClientStream<LeaseKeepAliveRequest, LeaseKeepAliveResponse>;
  responses: number;
}

type StreamKind = 'usual' | 'spare';

export class Renewals {
  readonly #calls: Calls;
  readonly #streams = new Map<StreamKind, RenewalStream>();

  constructor(calls: Calls) {
    this.#calls = calls;
  }

  /** Renews a lease on the shared streams. */
  renewShared(id: bigint, timeoutMs: number): Promise<number> {
    return new Promise((resolve, reject) => {
      let isLate = false;
      const stopTimer = systemClock.after(timeoutMs * HEDGE_AFTER_FRACTION, () => {
        isLate = true;
        // Ignore a failure of the spare connection: a server at its connection limit may still respond on the usual
        // one.
        this.#renew('spare', id, timeoutMs).then(resolve, () => {});
      });

      const renewed = (seconds: number): void => {
        if (!isLate) this.#end('spare');
        resolve(seconds);
      };
      this.#renew('usual', id, timeoutMs).finally(stopTimer).then(renewed, reject);
    });
  }

  /** Sends one renewal. Aborts the stream if it is open and receives no response at all for `timeoutMs`. */
  async #renew(kind: StreamKind, id: bigint, timeoutMs: number): Promise<number> {
    const renewals = this.#streams.get(kind) ?? this.#open(kind);

    let stopTimer: (() => void) | undefined;
    const armTimer = (responses: number | undefined): void => {
      stopTimer = systemClock.after(timeoutMs, () => {
        if (renewals.stream === undefined || renewals.responses !== responses) {
          return armTimer(renewals.stream && renewals.responses);
        }
        // Fail over, because the member, or a proxy in front of it, may respond to pings and still renew nothing.
        if (kind === 'usual') this.#calls.avoid(renewals.stream.endpoint);
        renewals.ended.abort('no response to a lease renewal');
      });
    };
    armTimer(renewals.responses);

    try {
      return await new Promise((resolve, reject) => {
        renewals.waiters.set(id, [...(renewals.waiters.get(id) ?? []), { resolve, reject }]);
        // The stream's buffer stays bounded without backpressure, because each lease has few renewals in flight.
        void renewals.stream?.send({ ID: id });
      });
    } finally {
      stopTimer?.();
    }
  }

  /** Closes the shared streams, which would otherwise keep the process alive. */
  end(): void {
    for (const kind of this.#streams.keys()) this.#end(kind);
  }

  #end(kind: StreamKind): void {
    this.#streams.get(kind)?.ended.abort('there are no more leases to renew');
    this.#streams.delete(kind);
  }

  /**
   * Renews a lease on a stream of its own, because the options may name another endpoint. Retries until the deadline.
   */
  async renewOnce(id: bigint, options: ClientCallOptions): Promise<number> {
    return await retryStreamOpen(this.#calls, options, isTransient, (deadlineMs) =>
      this.#attempt(id, { ...options, deadlineMs }),
    );
  }

  async #attempt(id: bigint, options: ClientCallOptions): Promise<number> {
    const stream = await this.#calls.stream(KEEP_ALIVE, {
      ...options,
      onUnresponsive: options.endpoint === undefined ? abandonCall : undefined,
    });
    try {
      await stream.send({ ID: id });
      const { value } = await stream.next();
      if (value === undefined) throw noResponseError();
      this.#calls.hasReachedVoter = true;
      return value.TTL;
    } finally {
      stream.cancel();
    }
  }

  #open(kind: StreamKind): RenewalStream {
    const renewals: RenewalStream = { ended: new AbortController(), waiters: new Map(), responses: 0 };
    this.#streams.set(kind, renewals);
    void this.#read(kind, renewals).catch((error: unknown) => {
      if (this.#streams.get(kind) === renewals) this.#streams.delete(kind);
      for (const waiter of [...renewals.waiters.values()].flat()) waiter.reject(error);
    });
    return renewals;
  }

  async #read(kind: StreamKind, renewals: RenewalStream): Promise<never> {
    const options = { metadata: REQUIRE_LEADER, signal: renewals.ended.signal };
    const stream = await (kind === 'spare'
      ? this.#calls.dedicatedStream(KEEP_ALIVE, options)
      : this.#calls.stream(KEEP_ALIVE, { ...options, onUnresponsive: abandonCall }));

    renewals.stream = stream;
    for (const [id, waiters] of renewals.waiters) for (const _ of waiters) void stream.send({ ID: id });

    for await (const { ID: id, TTL: seconds } of stream) {
      this.#calls.hasReachedVoter = true;
      renewals.responses += 1;
      const waiters = renewals.waiters.get(id) ?? [];
      waiters.shift()?.resolve(seconds);
      if (waiters.length === 0) renewals.waiters.delete(id);
    }
    throw noResponseError();
  }
}

function noResponseError(): GrpcError {
  return grpcError(GRPC_CODES.UNAVAILABLE, 'unknown', 'the server did not respond to the lease renewal');
}
