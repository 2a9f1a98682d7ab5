/**
 * Extensions to etcd's put request: server-computed values (increment, append, merge) and per-key TTLs. The extensions
 * need Quorate at cluster version 3 or later, and the bounds of an increment need version 9.
 *
 * An extended request sets both `lease` and `ignoreLease`. A server without the extensions rejects that combination,
 * without side effects. The client then computes the values locally and writes them with compare-and-swap
 * (emulated-write.ts).
 */

import type { MessageInit, TxnRequest } from '@quorate/proto';
import type { CallOptions } from '../arguments/call-options.js';
import type { Backend, Operation, TxnResult } from '../backend/backend.js';
import { withBoundedKey } from '../backend/bounded-increments.js';
import { Extension } from '../backend/extension.js';
import { shareDeadline } from '../common/bounds.js';
import type { Leases } from '../leases/leases.js';
import { EmulatedWrite, type ValueCopy } from './emulated-write.js';
import { EmulatedWriteQueue } from './emulated-write-queue.js';

function isExtended({ requestPut, requestTxn }: Operation): boolean {
  if (requestTxn !== undefined) return hasExtensions(requestTxn);
  // A rate limit has a fallback of its own (recipes/rate-limit).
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

export class ExtendedPuts {
  readonly #backend: Backend;
  readonly #leases: Leases;
  readonly #extension: Extension;
  readonly #queue: EmulatedWriteQueue;

  constructor(backend: Backend, leases: Leases) {
    this.#backend = backend;
    this.#leases = leases;
    this.#extension = new Extension(backend.clock);
    this.#queue = new EmulatedWriteQueue(backend);
  }

  /**
   * Like Backend.txn(), but emulates Quorate's extensions to `put` on the client if the server lacks them.
   *
   * `note` asks for a computed value to be copied to other keys. No server can do that, so a call with `note` is always
   * emulated.
   */
  async txn(request: MessageInit<TxnRequest>, call: CallOptions, note?: ValueCopy): Promise<TxnResult> {
    if (!hasExtensions(request)) return await this.#backend.txn(request, call);
    const remaining = shareDeadline(this.#backend.clock, call);
    try {
      const result = note === undefined ? await this.#extension.use(() => this.#backend.txn(request, call)) : undefined;
      if (result !== undefined) return result;
      const write = { request, extended: [...extensionsOf(request)], note, remaining };
      return await new EmulatedWrite(this.#backend, this.#leases, write).run(this.#queue);
    } catch (error) {
      throw withBoundedKey(error, request);
    }
  }
}
