/**
 * Renews leases over gRPC. The lease keeper's renewals share one stream, as in etcd's clients. If that stream fails or stops responding,
 * the renewals on it fail, and the keeper sends them again at the next endpoint. Renewing a lease twice is harmless.
 *
 * A renewal that is late is also sent over a spare connection. On a slow link, megabytes of the program's own requests or responses may be
 * ahead of it, partly in the kernel's buffers, where nothing can overtake them.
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

/** Fraction of a renewal's timeout after which it is also sent over the spare connection. */
const LATE_SHARE = 1 / 3;

interface Waiter {
  resolve(seconds: number): void;
  reject(error: unknown): void;
}

/** One stream of renewals, from the attempt to open it until its end. */
interface Line {
  readonly ended: AbortController;
  /** The renewals of each lease, oldest first. The response to an old one must not confirm a newer one. */
  readonly waiters: Map<bigint, Waiter[]>;
  stream?: ClientStream<LeaseKeepAliveRequest, LeaseKeepAliveResponse>;
  responses: number;
}

type LineKind = 'usual' | 'spare';

export class Renewals {
  readonly #calls: Calls;
  readonly #lines = new Map<LineKind, Line>();

  constructor(calls: Calls) {
    this.#calls = calls;
  }

  /** Renews a lease on the shared streams. */
  shared(id: bigint, patienceMs: number): Promise<number> {
    return new Promise((resolve, reject) => {
      let isLate = false;
      const stopTimer = systemClock.after(patienceMs * LATE_SHARE, () => {
        isLate = true;
        // Ignore a failure of the spare connection: a server at its connection limit may still respond on the usual one.
        this.#renew('spare', id, patienceMs).then(resolve, () => {});
      });
      const renewed = (seconds: number): void => {
        if (!isLate) this.#end('spare');
        resolve(seconds);
      };
      this.#renew('usual', id, patienceMs).finally(stopTimer).then(renewed, reject);
    });
  }

  /** Sends one renewal. Aborts the stream if it is open and receives no response at all for `timeoutMs`. */
  async #renew(kind: LineKind, id: bigint, patienceMs: number): Promise<number> {
    const line = this.#lines.get(kind) ?? this.#open(kind);
    let stopTimer: (() => void) | undefined;
    const watch = (responses: number | undefined): void => {
      stopTimer = systemClock.after(patienceMs, () => {
        if (line.stream === undefined || line.responses !== responses) return watch(line.stream && line.responses);
        // Fail over, because the member, or a proxy in front of it, may respond to pings and still renew nothing.
        if (kind === 'usual') this.#calls.avoid(line.stream.endpoint);
        line.ended.abort('no response to a renewal');
      });
    };
    watch(line.responses);
    try {
      return await new Promise((resolve, reject) => {
        line.waiters.set(id, [...(line.waiters.get(id) ?? []), { resolve, reject }]);
        // The stream's buffer stays bounded without backpressure, because each lease has few renewals in flight.
        void line.stream?.send({ ID: id });
      });
    } finally {
      stopTimer?.();
    }
  }

  /** Closes the shared streams, which would otherwise keep the process alive. */
  end(): void {
    for (const kind of this.#lines.keys()) this.#end(kind);
  }

  #end(kind: LineKind): void {
    this.#lines.get(kind)?.ended.abort('no lease needs the stream');
    this.#lines.delete(kind);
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

  #open(kind: LineKind): Line {
    const line: Line = { ended: new AbortController(), waiters: new Map(), responses: 0 };
    this.#lines.set(kind, line);
    void this.#read(kind, line).catch((error: unknown) => {
      if (this.#lines.get(kind) === line) this.#lines.delete(kind);
      for (const waiter of [...line.waiters.values()].flat()) waiter.reject(error);
    });
    return line;
  }

  async #read(kind: LineKind, line: Line): Promise<never> {
    const options = { metadata: WITH_LEADER, signal: line.ended.signal };
    const stream = await (kind === 'spare'
      ? this.#calls.streamApart(KEEP_ALIVE, options)
      : this.#calls.stream(KEEP_ALIVE, { ...options, onSilence: leave }));
    line.stream = stream;
    for (const [id, waiters] of line.waiters) for (const _ of waiters) void stream.send({ ID: id });
    for await (const { ID: id, TTL: seconds } of stream) {
      this.#calls.hasMetVoter = true;
      line.responses += 1;
      const waiters = line.waiters.get(id) ?? [];
      waiters.shift()?.resolve(seconds);
      if (waiters.length === 0) line.waiters.delete(id);
    }
    throw unanswered();
  }
}

function unanswered(): ClientError {
  return new ClientError(GRPC_CODES.UNAVAILABLE, 'unknown', 'the server did not respond to the renewal');
}
