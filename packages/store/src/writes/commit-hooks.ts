/** Tells a recipe that a nested transaction of its own has succeeded, in whichever write the program has put it. */
import type { Operation, OperationResult, TxnResult } from '../backend/backend.js';

const hooks = new WeakMap<Operation, () => void>();
/** False until the first hook, so that the writes of other programs are not searched. */
let hasHooks = false;

export function onSuccess(operation: Operation, hook: () => void): void {
  hooks.set(operation, hook);
  hasHooks = true;
}

type Branches = NonNullable<Operation['requestTxn']>;

export function withHooks<Result extends TxnResult>(branches: Branches, written: Promise<Result>): Promise<Result> {
  // The caller gets the write's own promise, so that hooks do not change the order in which writes resolve.
  if (hasHooks) void written.then((result) => callHooks(branches, result)).catch(() => {});
  return written;
}

function callHooks({ success = [], failure = [] }: Branches, ran: Pick<TxnResult, 'succeeded' | 'results'>): void {
  for (const [at, operation] of (ran.succeeded ? success : failure).entries()) {
    const result: OperationResult | undefined = ran.results[at];
    if (result?.kind !== 'txn') continue;
    if (result.succeeded) hooks.get(operation)?.();
    callHooks(operation.requestTxn ?? {}, result);
  }
}
