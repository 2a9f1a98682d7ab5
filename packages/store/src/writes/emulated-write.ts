/**
 * Sends a transaction with extended puts (extended-puts.ts) to a server that lacks them. The client reads their keys,
 * computes the values, and writes standard puts on the condition that those keys are unchanged.
 */
import type { MessageInit, PutRequest, TxnRequest } from '@quorate/proto';
import { isWithin, parseBounds } from '@quorate/proto/counter-bounds';
import { COMPUTATIONS, UPDATE_REFUSALS, updatedValue } from '@quorate/proto/updates';
import type { Backend, KeyValue, Operation, OperationResult, TxnResult } from '../backend/backend.js';
import { boundedIncrementsIn, outOfBoundsError } from '../backend/bounded-increments.js';
import { when } from '../backend/operations.js';
import type { Bounds } from '../common/bounds.js';
import { invalid, StoreError } from '../common/errors.js';
import { keyIdOf, octets } from '../common/octets.js';
import type { Leases } from '../leases/leases.js';
import type { EmulatedWriteQueue } from './emulated-write-queue.js';
import { refusal } from './refused-keys.js';

type Put = MessageInit<PutRequest>;

/**
 * Asks a transaction to save a copy of a computed value, such as the result of an increment, under other keys.
 * - `of`: the operation that computes the value.
 * - `in`: the `put` operations that write the other keys. The copy is appended to the value of each.
 */
export interface ValueCopy {
  readonly in: readonly Operation[];
  readonly of: Operation;
}

/**
 * Computes the new value for an increment, append or merge.
 *
 * Invalid input throws even in a transaction branch that would not run, because the client cannot know in advance which
 * branch will run.
 */
function computeValue(put: Put, present: KeyValue | undefined): Uint8Array | undefined {
  const computation = COMPUTATIONS[put.change ?? 'SET'];
  if (computation === undefined) return undefined;
  const value = updatedValue(computation, present?.value, put.value ?? new Uint8Array(0));
  if (typeof value === 'string') throw invalid(UPDATE_REFUSALS[value]);
  return value;
}

/** Whether the value that an increment would store exceeds one of its bounds. */
function exceedsBound(put: Put, value: Uint8Array | undefined): boolean {
  if (put.change !== 'BOUNDED_INCREMENT' || value === undefined) return false;
  const bounds = parseBounds(put);
  return bounds === undefined || !isWithin(bounds, value);
}

/** Returns a copy of the transaction with `replace` applied to each operation, recursing into nested transactions. */
function mapOperations(
  { compare, success = [], failure = [] }: MessageInit<TxnRequest>,
  replace: (operation: Operation) => Operation,
): MessageInit<TxnRequest> {
  const own = (operation: Operation): Operation =>
    operation.requestTxn === undefined
      ? replace(operation)
      : { requestTxn: mapOperations(operation.requestTxn, replace) };
  return { compare, success: success.map(own), failure: failure.map(own) };
}

/**
 * Adds the values that the client has computed to a transaction's results, and appends each operation that has run to
 * `ran`.
 */
function withComputedValues(
  operations: readonly Operation[],
  results: readonly OperationResult[],
  values: ReadonlyMap<Operation, Uint8Array | undefined>,
  ran: Operation[],
): readonly OperationResult[] {
  return results.map((result, index) => {
    const operation = operations[index] as Operation;
    ran.push(operation);
    if (result.kind === 'txn') {
      const { success = [], failure = [] } = operation.requestTxn ?? {};
      return {
        ...result,
        results: withComputedValues(result.succeeded ? success : failure, result.results, values, ran),
      };
    }
    const value = values.get(operation);
    return result.kind === 'put' && value !== undefined ? { ...result, value: octets(value) } : result;
  });
}

const emulatedTtls = new WeakMap<Put, number>();

/** Limits a put's `ttlMs`, but only at a server that lacks the extension. Returns the same operation. */
export function withEmulatedTtlMax(operation: Operation, ttlMsMax: number): Operation {
  const put = operation.requestPut;
  if (put?.ttlMs !== undefined) emulatedTtls.set(put, Math.min(put.ttlMs, ttlMsMax));
  return operation;
}

function ttlMsOf(put: Put): number {
  return emulatedTtls.get(put) ?? put.ttlMs ?? 0;
}

interface ExtendedWrite {
  readonly request: MessageInit<TxnRequest>;
  /** The request's puts with a `change` or a TTL, in any branch. */
  readonly extended: readonly Operation[];
  readonly note: ValueCopy | undefined;
  readonly remaining: () => Bounds;
}

export class EmulatedWrite {
  readonly #remaining: () => Bounds;
  readonly #backend: Backend;
  readonly #leases: Leases;
  readonly #request: MessageInit<TxnRequest>;
  readonly #note: ValueCopy | undefined;
  readonly #extendedPuts: readonly Operation[];
  readonly #keys: readonly Uint8Array[];
  /**
   * The lease granted for each TTL, while no key has it. Keys with the same TTL share it, and so expire in one
   * revision.
   */
  readonly #unusedLeases = new Map<number, bigint>();

  constructor(backend: Backend, leases: Leases, { request, extended, note, remaining }: ExtendedWrite) {
    this.#remaining = remaining;
    this.#backend = backend;
    this.#leases = leases;
    this.#request = request;
    this.#note = note;
    this.#extendedPuts = extended;
    this.#keys = this.#extendedPuts.map(({ requestPut }) => requestPut?.key ?? new Uint8Array(0));
  }

  async run(queue: EmulatedWriteQueue): Promise<TxnResult> {
    try {
      return await queue.run(this.#keys.map(keyIdOf).join(), this.#remaining, () => this.#attempt());
    } catch (error) {
      // If the outcome is unknown, the write may still be applied later and need its leases. Let those leases expire
      // instead of revoking them.
      if (!(error instanceof StoreError) || error.outcome === 'unknown') this.#unusedLeases.clear();
      throw error;
    } finally {
      for (const lease of this.#unusedLeases.values()) this.#backend.leases.revoke(lease, {}).catch(() => {});
    }
  }

  /** Makes one compare-and-swap attempt. Resolves with undefined if another client changed one of the keys first. */
  async #attempt(): Promise<TxnResult | undefined> {
    const { present, reached } = await this.#read();
    const values = new Map(
      this.#extendedPuts.map((one) => [one, computeValue(one.requestPut ?? {}, present.get(one))]),
    );
    const exceeding = new Set(this.#extendedPuts.filter((one) => exceedsBound(one.requestPut ?? {}, values.get(one))));
    const refused = reached.find((one) => exceeding.has(one));
    if (refused !== undefined) throw outOfBoundsError(this.#request, refused);

    const plain = this.#copyPuts(values);
    for (const one of this.#extendedPuts) {
      const put = one.requestPut ?? {};
      // The branch of an out-of-bounds increment did not run at the read, but a condition may change before the commit.
      plain.set(
        one,
        exceeding.has(one) ? refusal(put.key ?? '') : await this.#toStandardPut(put, present.get(one), values.get(one)),
      );
    }

    const compare = this.#extendedPuts.map((one, at) =>
      when.modRevision(this.#keys[at] as Uint8Array, '=', present.get(one)?.modRevision ?? 0),
    );
    const success = [{ requestTxn: mapOperations(this.#request, (one) => plain.get(one) ?? one) }];
    let written: TxnResult;
    try {
      written = await this.#backend.txn({ compare, success, failure: [] }, this.#remaining());
    } catch (error) {
      if (exceeding.size > 0 && error instanceof StoreError && error.code === 'future-revision') return undefined;
      throw error;
    }

    const ran: Operation[] = [];
    const [inner] = withComputedValues([{ requestTxn: this.#request }], written.results, values, ran);
    for (const one of ran) {
      if (plain.get(one)?.requestPut?.lease !== undefined) this.#unusedLeases.delete(ttlMsOf(one.requestPut ?? {}));
    }
    return inner?.kind === 'txn'
      ? { revision: written.revision, succeeded: inner.succeeded, results: inner.results }
      : undefined;
  }

  /**
   * Reads the keys of the extended puts. A bound counts only in a branch that runs, so a request with bounds also gets
   * a dry run, which finds the operations that its conditions reach.
   */
  async #read(): Promise<{
    readonly present: ReadonlyMap<Operation, KeyValue | undefined>;
    readonly reached: readonly Operation[];
  }> {
    const success: Operation[] = this.#keys.map((key) => ({ requestRange: { key } }));
    if (boundedIncrementsIn(this.#request).length > 0) {
      const harmless = { requestRange: { key: this.#keys[0], countOnly: true } };
      // The caller's own read of a future revision fails here, and so is never mistaken for a refusal().
      success.push({
        requestTxn: mapOperations(this.#request, (one) => (one.requestRange?.revision ? one : harmless)),
      });
    }

    const { results } = await this.#backend.txn({ success }, this.#remaining());
    const found = results.map((result) => (result.kind === 'range' ? result.keyValues[0] : undefined));
    const reached: Operation[] = [];
    withComputedValues([{ requestTxn: this.#request }], results.slice(this.#keys.length), new Map(), reached);
    return { present: new Map(this.#extendedPuts.map((one, at) => [one, found[at]])), reached };
  }

  /**
   * Converts an extended put to a standard one. An increment, append or merge of an existing key keeps the key's lease.
   */
  async #toStandardPut(put: Put, present: KeyValue | undefined, value: Uint8Array | undefined): Promise<Operation> {
    const { key, prevKv } = put;
    const ttlMs = ttlMsOf(put);
    if (value !== undefined && present !== undefined) return { requestPut: { key, prevKv, value, ignoreLease: true } };
    if (ttlMs > 0 && !this.#unusedLeases.has(ttlMs)) {
      this.#unusedLeases.set(ttlMs, (await this.#leases.unused({ ttlMs, keepAlive: false, ...this.#remaining() })).id);
    }
    return { requestPut: { key, prevKv, value: value ?? put.value, lease: this.#unusedLeases.get(ttlMs) } };
  }

  /** Returns replacements for the puts in `note.in`, each with the computed value appended. */
  #copyPuts(values: ReadonlyMap<Operation, Uint8Array | undefined>): Map<Operation, Operation> {
    const copies = new Map<Operation, Operation>();
    const noted = this.#note && values.get(this.#note.of);
    if (noted === undefined) return copies;
    for (const copy of this.#note?.in ?? []) {
      const { value = new Uint8Array(0), ...put } = copy.requestPut ?? {};
      const joined = new Uint8Array(value.length + noted.length);
      joined.set(value);
      joined.set(noted, value.length);
      copies.set(copy, { requestPut: { ...put, value: joined } });
    }
    return copies;
  }
}
