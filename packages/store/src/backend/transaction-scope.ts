/**
 * Detects whether a request comes from inside a transaction's function. Browsers lack AsyncLocalStorage, so nothing is
 * detected there.
 *
 * Before Node.js 24, an enabled AsyncLocalStorage slows every promise of the process. It is therefore enabled only
 * while such a function runs.
 */
import type { MessageInit, TxnRequest } from '@quorate/proto';
import type { Backend, DeleteResult, TxnResult } from './backend.js';

/** The result of any request. */
export type AnyResult = Partial<TxnResult & DeleteResult>;

/** Sees a request before it is sent. May return a function that receives the result. */
export type Observer = (request: MessageInit<TxnRequest>) => ((result: AnyResult) => void) | undefined;

interface Scope {
  /** Identifies the store, because all wrappers of a backend have the same signal. */
  readonly closed: AbortSignal;
  readonly outer: Scope | undefined;
  /** Undefined once the function has ended. Timers and sockets that it has made keep the scope. */
  observer: Observer | undefined;
}

/** Undefined in a browser, where this file runs too. */
const hooks = globalThis.process?.getBuiltinModule?.('node:async_hooks');
const scopes = hooks && new hooks.AsyncLocalStorage<Scope | undefined>();
let openScopes = 0;

/**
 * Returns the scope of the innermost running transaction. Skipping finished scopes keeps a loop of transactions from
 * building a chain.
 */
function currentScope(): Scope | undefined {
  let scope = openScopes === 0 ? undefined : scopes?.getStore();
  while (scope !== undefined && scope.observer === undefined) scope = scope.outer;
  return scope;
}

/** Runs `work`, and reports to the observer each request that `work` makes to this store before it settles. */
export async function runInTransactionScope<Result>(
  { closed }: Backend,
  observer: Observer,
  work: () => Promise<Result>,
): Promise<Result> {
  if (scopes === undefined) return await work();

  const scope: Scope = { closed, outer: currentScope(), observer };
  openScopes += 1;
  try {
    return await scopes.run(scope, work);
  } finally {
    scope.observer = undefined;
    openScopes -= 1;
    // Only the implementation that hooks into every promise has `_enable`.
    if (openScopes === 0 && '_enable' in scopes) scopes.disable();
  }
}

/** Hides legitimate requests from the observers, such as the reads of `tx` itself. */
export function runOutsideTransactionScope<Result>(work: () => Result): Result {
  return scopes !== undefined && isInTransactionScope() ? scopes.run(undefined, work) : work();
}

/** Whether the caller is inside a transaction's function, of any store. */
export function isInTransactionScope(): boolean {
  return currentScope() !== undefined;
}

/** Returns the observers of this store's transactions that enclose the caller. */
export function observersOf({ closed }: Backend): readonly Observer[] {
  const observers: Observer[] = [];
  for (let scope = currentScope(); scope !== undefined; scope = scope.outer) {
    if (scope.closed === closed && scope.observer !== undefined) observers.push(scope.observer);
  }
  return observers;
}

/** Sends a request, and reports the request and its result to the observers. */
export async function sendObserved<Result extends AnyResult>(
  backend: Backend,
  request: MessageInit<TxnRequest>,
  send: () => Promise<Result>,
): Promise<Result> {
  const receivers = observersOf(backend).map((observer) => observer(request));
  const result = await runOutsideTransactionScope(send);
  for (const receive of receivers) receive?.(result);
  return result;
}
