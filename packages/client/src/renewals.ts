/**
 * Renews leases over gRPC. The lease keeper's renewals share one stream, as in etcd's clients. If that stream fails or goes silent, the
 * renewals on it fail, and the keeper sends them again at the next endpoint. Renewing a lease twice is harmless.
 */
import { systemClock } from '@quorate/api';
import { GRPC_CODES, type LeaseKeepAliveRequest, type LeaseKeepAliveResponse, SERVICES } from '@quorate/proto';
import type { CallOptions } from './arguments/options.js';
import type { Calls } from './calls/calls.js';
import { reopening } from './calls/reopening.js';
import type { ClientStream } from './calls/stream.js';
import { ClientError, isPassing } from './common/errors.js';
import { leave } from './transport/grpc-call.js';

const KEEP_ALIVE = SERVICES['etcdserverpb.Lease'].LeaseKeepAlive;
/** A member cannot renew leases without a leader. This metadata asks the member to close the stream whenever there is no leader. */
const WITH_LEADER = { hasleader: 'true' };

interface Waiter {
  resolve(seconds: number): void;
  reject(error: unknown): void;
}

/** One stream of renewals, from the attempt to open it until its end. */
interface Line {
  readonly ended: AbortController;
  readonly waiters: Map<bigint, Waiter>;
  stream?: ClientStream<LeaseKeepAliveRequest, LeaseKeepAliveResponse>;
  responses: number;
}

export class Renewals {
  readonly #calls: Calls;
  #line: Line | undefined;

  constructor(calls: Calls) {
    this.#calls = calls;
  }

  /** Renews a lease on the shared stream. Gives the stream up if it is open and no response at all arrives for `patienceMs`. */
  async shared(id: bigint, patienceMs: number): Promise<number> {
    const line = this.#line ?? this.#open();
    let stopTimer: (() => void) | undefined;
    const watch = (responses: number | undefined): void => {
      stopTimer = systemClock.after(patienceMs, () => {
        if (line.stream === undefined || line.responses !== responses) return watch(line.stream && line.responses);
        // The member, or a proxy before it, may answer pings and still renew nothing.
        this.#calls.avoid(line.stream.endpoint);
        line.ended.abort('no response to a renewal');
      });
    };
    watch(line.responses);
    try {
      return await new Promise((resolve, reject) => {
        line.waiters.set(id, { resolve, reject });
        // The stream's buffer stays bounded without backpressure, because each lease has at most one renewal in flight.
        void line.stream?.send({ ID: id });
      });
    } finally {
      stopTimer?.();
    }
  }

  /** Closes the shared stream, which would otherwise keep the process alive. */
  end(): void {
    this.#line?.ended.abort('no lease is left to renew');
    this.#line = undefined;
  }

  /** Renews a lease on a stream of its own, because the options may name another endpoint. Retries until the deadline. */
  async once(id: bigint, options: CallOptions): Promise<number> {
    return await reopening(this.#calls, options, isPassing, (deadlineMs) =>
      this.#attempt(id, { ...options, deadlineMs }),
    );
  }

  async #attempt(id: bigint, options: CallOptions): Promise<number> {
    const stream = await this.#calls.stream(KEEP_ALIVE, {
      ...options,
      onSilence: options.endpoint === undefined ? leave : undefined,
    });
    try {
      await stream.send({ ID: id });
      const { value } = await stream.next();
      if (value === undefined) throw unanswered();
      this.#calls.hasMetVoter = true;
      return value.TTL;
    } finally {
      stream.cancel();
    }
  }

  #open(): Line {
    const line: Line = { ended: new AbortController(), waiters: new Map(), responses: 0 };
    this.#line = line;
    void this.#read(line).catch((error: unknown) => {
      if (this.#line === line) this.#line = undefined;
      for (const waiter of line.waiters.values()) waiter.reject(error);
    });
    return line;
  }

  async #read(line: Line): Promise<never> {
    const stream = await this.#calls.stream(KEEP_ALIVE, {
      metadata: WITH_LEADER,
      signal: line.ended.signal,
      onSilence: leave,
    });
    line.stream = stream;
    for (const id of line.waiters.keys()) void stream.send({ ID: id });
    for await (const { ID: id, TTL: seconds } of stream) {
      this.#calls.hasMetVoter = true;
      line.responses += 1;
      line.waiters.get(id)?.resolve(seconds);
      line.waiters.delete(id);
    }
    throw unanswered();
  }
}

function unanswered(): ClientError {
  return new ClientError(GRPC_CODES.UNAVAILABLE, 'unknown', 'the server did not answer the renewal');
}
