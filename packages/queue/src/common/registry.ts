/**
 * The list of the queues that exist: an empty key `quorate/queues/<name>/` for each. Producers and workers write the
 * key. It only informs people, so a queue also works for a user who may not write it.
 */

import { commitWithReserve } from '@quorate/recipes/common/reserve';
import { CALL_OPTION_CHECKS, type CallOptions } from '@quorate/store/arguments/call-options';
import type { OptionChecks } from '@quorate/store/arguments/checks';
import { checks } from '@quorate/store/arguments/store-checks';
import type { Operation } from '@quorate/store/backend/backend';
import { op, when } from '@quorate/store/backend/operations';
import { runOutsideTransactionScope } from '@quorate/store/backend/transaction-scope';
import type { BasicStore } from '@quorate/store/basic-store';
import { StoreError } from '@quorate/store/common/errors';
import { decodeStrictUtf8 } from '@quorate/store/common/records';

export const QUEUES_PREFIX = 'quorate/queues/';
/**
 * Time in milliseconds after which a process writes a key again, because another process may have destroyed the queue.
 */
const REWRITE_MS = 60_000;
/**
 * Time in milliseconds until the next write after the store has denied one. Each denial adds a line to the audit log.
 */
const RETRY_AFTER_DENIAL_MS = 3_600_000;

export interface QueuesOptions extends CallOptions {
  /** Beginning of the names. A user needs the permission to read all keys with this prefix. Default: every queue. */
  readonly prefix?: string | undefined;
}

const QUEUES_CHECKS: OptionChecks<QueuesOptions> = { ...CALL_OPTION_CHECKS, prefix: checks.text };

/** The names that each store has written lately. */
const recentlyRegistered = new WeakMap<BasicStore, { readonly names: Set<string>; untilMs: number }>();

/** Adds a queue to the list, unless this process has just done so. Never rejects. */
export async function register(store: BasicStore, name: string, call: CallOptions): Promise<void> {
  const nowMs = store.clock.nowMs();
  let lately = recentlyRegistered.get(store);
  if (lately === undefined || nowMs >= lately.untilMs) {
    lately = { names: new Set(), untilMs: nowMs + REWRITE_MS };
    recentlyRegistered.set(store, lately);
  }

  if (lately.names.has(name)) return;
  lately.names.add(name);

  try {
    // prepare() may run inside store.transact(). This write must not be reported as a mistaken call outside the
    // transaction.
    await runOutsideTransactionScope(() =>
      commitWithReserve(store, [when.absent(keyOf(name))], [op.put(keyOf(name), '')], [], call),
    );
  } catch (error) {
    if (error instanceof StoreError && error.kind === 'denied') lately.untilMs = nowMs + RETRY_AFTER_DENIAL_MS;
    else lately.names.delete(name);
  }
}

/** Returns the operation that takes a queue off the list. */
export function unregisterOperation(store: BasicStore, name: string): Operation {
  recentlyRegistered.get(store)?.names.delete(name);
  return op.delete(keyOf(name));
}

export async function queues(store: BasicStore, options?: QueuesOptions): Promise<readonly string[]> {
  const { prefix = '', ...call } = checks.optionsOf('queues', options, QUEUES_CHECKS);
  const { keyValues } = await store.kv.range({ prefix: QUEUES_PREFIX + prefix, keysOnly: true, ...call });
  return keyValues.flatMap(({ key }) => queueIn(key) ?? []).toSorted();
}

/** Returns the name in a key of the list, or undefined if no queue can have written the key. */
export function queueIn(key: Uint8Array): string | undefined {
  const text = decodeStrictUtf8(key);
  return text?.endsWith('/') === true ? text.slice(QUEUES_PREFIX.length, -1) || undefined : undefined;
}

/** Returns the read of the listed queues whose names continue this one's after a slash. */
export function queuesBelowOperation(name: string): Operation {
  return op.range({ prefix: keyOf(name), keysOnly: true });
}

/** The key ends with a slash, so that it has the permissions of the queue's own keys. */
function keyOf(name: string): string {
  return `${QUEUES_PREFIX}${name}/`;
}
