/**
 * Records the requests of the simulated clients (StoreClients) and matches them to log entries. Each command may be run
 * only once.
 *
 * A put, delete, transaction or compaction is matched by a unique request number. Commands have no field for such a
 * number, so it is stored in the command's `keysMax` limit. The number is so large that the limit never applies.
 *
 * Lease commands have no `keysMax`, so they are matched by order: a command belongs to the oldest unmatched request
 * with the same kind and lease id. Refused requests are skipped. The order is reliable for two reasons:
 * - A single client sends all requests for a lease, one at a time.
 * - After an unknown outcome, that client abandons the lease.
 */
import type { Command, LeaseId, WriteLimits } from '@quorate/state-machine';
import { Violation } from './violation.js';

export type RequestOutcome = 'ok' | 'pending' | 'rejected' | 'unknown';

export interface RecordedRequest {
  readonly client: number;
  /** The member that the request was sent to. */
  readonly via: string;
  readonly operation: Command['operation'];
  readonly invokedMs: number;
  endedMs: number;
  outcome: RequestOutcome;
  /** The response, converted to the model's format. */
  response: unknown;
  /** Index of the command in the log. */
  index: number | undefined;
  /** The response that the model expects. */
  expected: unknown;
  /** Set if the request reached a paused leader: see leases.ts. */
  arrival?: ArrivalDuringPause;
  /** True if the client also records the request in its history (history.ts). */
  readonly isInHistory?: boolean;
}

/** The arrival of a request at a paused member. */
export interface ArrivalDuringPause {
  /** The member's term if it was the leader, otherwise 0. */
  readonly term: number;
  readonly arrivedMs: number;
  readonly pausedMs: number;
  /** Time when the member resumed; undefined while it is paused. */
  resumedMs: number | undefined;
}

/** A limit that no key, value or store reaches during a run. */
const NO_LIMIT = 2 ** 30;

type LeaseOperation = Extract<Command['operation'], { readonly lease: LeaseId; readonly kind: `lease-${string}` }>;

export class RequestRegistry {
  readonly #byNumber = new Map<number, RecordedRequest>();
  /** Lease requests that are not yet matched to a log entry, grouped by request kind and lease id. */
  readonly #byLease = new Map<string, RecordedRequest[]>();
  readonly all: RecordedRequest[] = [];

  /** Records a request and returns the command to send for it. */
  add(request: RecordedRequest): Command {
    const { operation } = request;
    this.all.push(request);
    if (isLeaseOperation(operation)) {
      const key = leaseKey(operation);
      this.#byLease.set(key, [...(this.#byLease.get(key) ?? []), request]);
      return { operation, limits: undefined };
    }
    const number = NO_LIMIT + this.all.length;
    this.#byNumber.set(number, request);
    const limits: WriteLimits = { keyBytesMax: NO_LIMIT, valueBytesMax: NO_LIMIT, keysMax: number };
    return { operation, limits };
  }

  /** Records that the request was refused, so its command must never appear in the log. */
  recordRefusal(request: RecordedRequest): void {
    const { operation } = request;
    if (!isLeaseOperation(operation)) return;
    const key = leaseKey(operation);
    const left = (this.#byLease.get(key) ?? []).filter((other) => other !== request);
    this.#byLease.set(key, left);
  }

  /** Returns the request that produced a command, or undefined if the command did not come from a StoreClient. */
  find({ operation, limits }: Command, index: number): RecordedRequest | undefined {
    if (isLeaseOperation(operation)) {
      const request = this.#byLease.get(leaseKey(operation))?.shift();
      if (request === undefined) {
        throw new Violation('asked once', `entry ${index} is a ${leaseKey(operation)} that no client requested`);
      }
      return request;
    }
    const request = limits === undefined ? undefined : this.#byNumber.get(limits.keysMax);
    if (request?.index !== undefined) {
      throw new Violation('asked once', `${describe(request)} appears again in the log as entry ${index}`);
    }
    return request;
  }
}

function isLeaseOperation(operation: Command['operation']): operation is LeaseOperation {
  return operation.kind === 'lease-grant' || operation.kind === 'lease-renew' || operation.kind === 'lease-revoke';
}

function leaseKey({ kind, lease }: LeaseOperation): string {
  return `${kind} of ${lease}`;
}

/** JSON replacer that converts bigints and byte arrays to strings. */
function replace(_key: string, item: unknown): unknown {
  if (typeof item === 'bigint') return `${item}n`;
  return item instanceof Uint8Array ? new TextDecoder().decode(item) : item;
}

export function stringify(value: unknown): string {
  return JSON.stringify(value, replace) ?? 'nothing';
}

export function describe({
  client,
  via,
  operation,
  invokedMs,
  endedMs,
  outcome,
  response,
  index,
}: RecordedRequest): string {
  const end = Number.isFinite(endedMs) ? endedMs.toFixed(3) : '...';
  const result = outcome === 'ok' ? stringify(response) : outcome;
  const at = index === undefined ? '' : ` (entry ${index})`;
  return `s${client} ${invokedMs.toFixed(3)}-${end} via ${via}: ${stringify(operation)}${at}: ${result}`;
}
