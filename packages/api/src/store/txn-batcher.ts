/** Sends the writes that join and leave wait queues. Concurrent ones for different names share a transaction. */
import type { MessageInit, TxnRequest } from '@quorate/proto';
import type { CallOptions } from '../arguments/call-options.js';
import { mayBatch, WriteBatcher } from '../common/write-batcher.js';
import type { TxnResult } from '../store/backend.js';
import { BasicStore } from '../store/basic-store.js';
import { isInTransactionScope, runOutsideTransactionScope } from '../store/transaction-scope.js';

const BATCH_WRITES_MAX = 32;

type Request = MessageInit<TxnRequest>;
type Batcher = WriteBatcher<Request, TxnResult>;

/** Joins and releases stay apart, because a full store refuses only the joins. */
const BATCHERS = { join: new WeakMap<BasicStore, Batcher>(), release: new WeakMap<BasicStore, Batcher>() };

/** Two entries of one name never share a transaction, because their revisions give their order. */
export function writeOfEntry(
  store: BasicStore,
  kind: 'join' | 'release',
  name: string,
  request: Request,
  call: CallOptions,
): Promise<TxnResult> {
  if (!mayBatch(call) || isInTransactionScope()) {
    BATCHERS[kind].get(store)?.flush();
    return BasicStore.backendOf(store).txn(request, call);
  }
  let batcher = BATCHERS[kind].get(store);
  if (batcher === undefined) {
    batcher = new WriteBatcher((requests) => send(store, requests), BATCH_WRITES_MAX, store.draining);
    BATCHERS[kind].set(store, batcher);
  }
  return batcher.add(request, name);
}

async function send(store: BasicStore, requests: readonly Request[]): Promise<readonly TxnResult[]> {
  const txn = (request: Request): Promise<TxnResult> =>
    runOutsideTransactionScope(() => BasicStore.backendOf(store).txn(request, {}));
  if (requests.length === 1) return [await txn(requests[0] as Request)];

  const { revision, results } = await txn({ success: requests.map((requestTxn) => ({ requestTxn })) });
  return results.map((result) => ({ revision, ...(result as Omit<TxnResult, 'revision'>) }));
}
