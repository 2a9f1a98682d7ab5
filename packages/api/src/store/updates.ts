/**
 * Extensions to etcd's put request: server-computed values (increment, append, merge) and per-key TTLs. The extensions need Quorate at
 * cluster version 3 or later.
 *
 * An extended request sets both `lease` and `ignoreLease`. A server without the extensions rejects that combination, without side effects.
 * The client then computes the values locally and writes them with compare-and-swap.
 */

import type { MessageInit, PutRequest, TxnRequest } from '@quorate/proto';
import { type Computation, UPDATE_REFUSALS, updatedValue } from '@quorate/proto/updates';
import type { CallOptions } from '../arguments/call-options.js';
import { backoffMs } from '../common/backoff.js';
import { type Bounds, budget } from '../common/bounds.js';
import { pause } from '../common/clock.js';
import { invalid, StoreError } from '../common/errors.js';
import { octets } from '../common/octets.js';
import { cancelled } from '../common/signals.js';
import type { Backend, KeyValue, Operation, OperationResult, TxnResult } from './backend.js';
import { Extension } from './extension.js';
import type { Leases } from './leases.js';
import { when } from './operations.js';

type Put = MessageInit<PutRequest>;

const COMPUTATIONS: Readonly<Record<string, Computation>> = {
  INCREMENT: 'increment',
  APPEND: 'append',
  MERGE: 'merge',
};

/** Maximum backoff in milliseconds after a write conflict. */
const PAUSE_MS_MAX = 50;

/**
 * Asks a transaction to save a copy of a computed value, such as the result of an increment, under other keys.
 * - `of`: the operation that computes the value.
 * - `in`: the `put` operations that write the other keys. The copy is appended to the value of each.
 */
export interface Note {
  readonly in: readonly Operation[];
  readonly of: Operation;
}

function isExtended({ requestPut, requestTxn }: Operation): boolean {
  if (requestTxn !== undefined) return hasExtensions(requestTxn);
  // A rate limit has a fallback of its own (recipes/rate-limit.ts).
  if (requestPut?.change === 'TAKE_SLOT' || requestPut?.change === 'TAKE_TOKEN') return false;
  return requestPut?.change !== undefined || requestPut?.ttlMs !== undefined;
}

function hasExtensions({ success = [], failure = [] }: MessageInit<TxnRequest>): boolean {
  return success.some(isExtended) || failure.some(isExtended);
}

/** Yields each `put` operation that has a `change` or `ttlMs` field. Also searches nested transactions. */
function* extensionsOf({ success = [], failure = [] }: MessageInit<TxnRequest>): Generator<Operation> {
  for (const operation of [...success, ...failure]) {
    if (operation.requestTxn !== undefined) yield* extensionsOf(operation.requestTxn);
    else if (isExtended(operation)) yield operation;
  }
}

/** A standard etcd `put` request. It replaces an extended request if the server does not support the extensions. */
interface Plain {
  readonly put: Put;
  /** The new value, if the client computed it for an increment, append or merge. */
  readonly value?: Uint8Array;
}

/**
 * Computes the new value for an increment, append or merge.
 *
 * Invalid input throws even in a transaction branch that would not run, because the client cannot know in advance which branch will run.
 */
function computed(put: Put, present: KeyValue | undefined): Uint8Array | undefined {
  const computation = COMPUTATIONS[put.change ?? 'SET'];
  if (computation === undefined) return undefined;
  const value = updatedValue(computation, present?.value, put.value ?? new Uint8Array(0));
  if (typeof value === 'string') throw invalid(UPDATE_REFUSALS[value]);
  return value;
}

function plainOf(put: Put, present: KeyValue | undefined, lease: bigint | undefined): Plain {
  const { key, prevKv } = put;
  const value = computed(put, present);
  const keepsLease = value !== undefined && present !== undefined;
  const leased = keepsLease ? { ignoreLease: true } : { lease };
  return { put: { key, prevKv, value: value ?? put.value, ...leased }, ...(value !== undefined && { value }) };
}

/** Returns the transaction with each extended put operation replaced by its standard equivalent. */
function replaced(
  { compare, success = [], failure = [] }: MessageInit<TxnRequest>,
  plain: ReadonlyMap<Operation, Plain>,
): MessageInit<TxnRequest> {
  const own = (operation: Operation): Operation => {
    if (operation.requestTxn !== undefined) return { requestTxn: replaced(operation.requestTxn, plain) };
    const put = plain.get(operation)?.put;
    return put === undefined ? operation : { requestPut: put };
  };
  return { compare, success: success.map(own), failure: failure.map(own) };
}

/**
 * Adds the values that the client computed for increments, appends and merges to a transaction's results, and returns those results. Also
 * records each executed operation in the `ran` set.
 */
function completed(
  operations: readonly Operation[],
  results: readonly OperationResult[],
  plain: ReadonlyMap<Operation, Plain>,
  ran: Set<Operation>,
): readonly OperationResult[] {
  return results.map((result, index) => {
    const operation = operations[index] as Operation;
    ran.add(operation);
    if (result.kind === 'txn') {
      const { success = [], failure = [] } = operation.requestTxn ?? {};
      return { ...result, results: completed(result.succeeded ? success : failure, result.results, plain, ran) };
    }
    const value = plain.get(operation)?.value;
    return result.kind === 'put' && value !== undefined ? { ...result, value: octets(value) } : result;
  });
}

export class Updates {
  readonly #backend: Backend;
  readonly #leases: Leases;
  readonly #extension: Extension;

  constructor(backend: Backend, leases: Leases) {
    this.#backend = backend;
    this.#leases = leases;
    this.#extension = new Extension(backend.clock);
  }

  /**
   * Like Backend.txn(), but emulates Quorate's extensions to `put` on the client if the server lacks them.
   *
   * `note` asks for a computed value to be copied to other keys. No server can do that, so a call with `note` is always emulated.
   */
  async txn(request: MessageInit<TxnRequest>, call: CallOptions, note?: Note): Promise<TxnResult> {
    if (!hasExtensions(request)) return await this.#backend.txn(request, call);
    const left = budget(this.#backend.clock, call);
    const result = note === undefined ? await this.#extension.use(() => this.#backend.txn(request, call)) : undefined;
    return result ?? (await this.#computeHere(request, left, note));
  }

  async #computeHere(request: MessageInit<TxnRequest>, left: () => Bounds, note?: Note): Promise<TxnResult> {
    const operations = [...extensionsOf(request)];
    const leases = new Map<number, bigint>();
    const ran = new Set<Operation>();
    try {
      for (const operation of operations) {
        const ttlMs = operation.requestPut?.ttlMs ?? 0;
        if (ttlMs > 0 && !leases.has(ttlMs))
          leases.set(ttlMs, (await this.#leases.unused({ ttlMs, keepAlive: false, ...left() })).id);
      }
      for (let attempts = 1; ; attempts += 1) {
        const result = await this.#attempt(request, operations, { leases, ran, left, note });
        if (result !== undefined) return result;
        const { signal } = left();
        await pause(this.#backend.clock, this.#backend.random() * backoffMs(attempts, 1, PAUSE_MS_MAX), signal);
        if (signal?.aborted === true) throw cancelled(signal);
      }
    } catch (error) {
      // If the outcome is unknown, the write may still be applied later and need its leases. Let those leases expire instead of revoking
      // them.
      if (!(error instanceof StoreError) || error.outcome === 'unknown') leases.clear();
      throw error;
    } finally {
      for (const operation of ran) leases.delete(operation.requestPut?.ttlMs ?? 0);
      for (const lease of leases.values()) this.#backend.leases.revoke(lease, {}).catch(() => {});
    }
  }

  /** Makes one compare-and-swap attempt. Resolves with undefined if another client changed one of the keys first. */
  async #attempt(
    request: MessageInit<TxnRequest>,
    operations: readonly Operation[],
    { leases, ran, left, note }: Attempt,
  ): Promise<TxnResult | undefined> {
    const keys = operations.map(({ requestPut }) => requestPut?.key ?? new Uint8Array(0));
    const read = await this.#backend.txn({ success: keys.map((key) => ({ requestRange: { key } })) }, left());
    const present = read.results.map((result) => (result.kind === 'range' ? result.keyValues[0] : undefined));
    const plain = new Map<Operation, Plain>();
    for (const [index, operation] of operations.entries()) {
      plain.set(
        operation,
        plainOf(operation.requestPut ?? {}, present[index], leases.get(operation.requestPut?.ttlMs ?? 0)),
      );
    }
    const noted = note && plain.get(note.of)?.value;
    for (const copy of note?.in ?? []) {
      const { value = new Uint8Array(0), ...put } = copy.requestPut ?? {};
      if (noted === undefined) break;
      const joined = new Uint8Array(value.length + noted.length);
      joined.set(value);
      joined.set(noted, value.length);
      plain.set(copy, { put: { ...put, value: joined } });
    }
    const compare = keys.map((key, index) => when.modRevision(key, '=', present[index]?.modRevision ?? 0));
    const own = { requestTxn: replaced(request, plain) };
    const { revision, results } = await this.#backend.txn({ compare, success: [own], failure: [] }, left());
    const [inner] = completed([{ requestTxn: request }], results, plain, ran);
    // An increment, append or merge of an existing key keeps the key's old lease, so the new lease granted for the operation is unused.
    // Remove the operation from `ran`: the caller revokes every lease that no operation in that set uses.
    for (const [operation, { put }] of plain) if (put.ignoreLease === true) ran.delete(operation);
    return inner?.kind === 'txn' ? { revision, succeeded: inner.succeeded, results: inner.results } : undefined;
  }
}

interface Attempt {
  /** The lease granted for each TTL. Keys with the same TTL share it, and so end in one revision. */
  readonly leases: ReadonlyMap<number, bigint>;
  readonly ran: Set<Operation>;
  readonly left: () => Bounds;
  readonly note: Note | undefined;
}
