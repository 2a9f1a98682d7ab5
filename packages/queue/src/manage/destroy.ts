/** Deletes a whole queue, unless that would also delete another queue or a program's own keys. */

import { commitWithReserve } from '@quorate/recipes/common/reserve';
import { firstKeyValueOf } from '@quorate/recipes/common/results';
import type { CallOptions } from '@quorate/store/arguments/call-options';
import { decodeUtf8, describeValue } from '@quorate/store/arguments/values';
import type { Condition, KeyValue, Operation, OperationResult } from '@quorate/store/backend/backend';
import { op, when } from '@quorate/store/backend/operations';
import type { BasicStore } from '@quorate/store/basic-store';
import { invalid, StoreError } from '@quorate/store/common/errors';
import { type QueueKeys, unparsedJobIn } from '../common/keys.js';
import { queueIn, queuesBelowOperation, unregisterOperation } from '../common/registry.js';

/** What a queue's keys of one kind look like. */
interface KeyShape {
  readonly matches: (found: KeyValue) => boolean;
  /** Nearly the same test for all keys with a prefix, which the store makes without sending them. */
  readonly conditions: (prefix: string) => readonly Condition[];
}

const JOB: KeyShape = {
  matches: ({ value }) => unparsedJobIn(value) !== undefined,
  conditions: (prefix) => [when.value({ prefix }, '>', '{"value":'), when.value({ prefix }, '<', '{"value";')],
};
/** A claim, a delay or a remembered id. Each expires, and none holds a JSON object. */
const EXPIRING: KeyShape = {
  matches: ({ lease, value }) => lease !== 0n && !decodeUtf8(value).startsWith('{'),
  conditions: (prefix) => [when.lease({ prefix }, '!=', 0n), when.value({ prefix }, '<', '{')],
};
const SHAPES = [
  ['jobs', JOB],
  ['failed', JOB],
  ['claims', EXPIRING],
  ['delays', EXPIRING],
  ['done', EXPIRING],
] as const;

export async function destroyQueue(store: BasicStore, keys: QueueKeys, remaining: () => CallOptions): Promise<void> {
  const prefixes = SHAPES.map(([kind]) => keys.of(kind, ''));
  const problem = `destroying ${describeValue(keys.name)} would also delete`;

  const { listed, tests } = await inspect(store, keys, remaining);
  const owned = [...prefixes, keys.internalPrefix];
  const nested = listed.find((name) => owned.some((prefix) => `${name}/`.startsWith(prefix)));
  if (nested !== undefined) {
    throw invalid(
      `${problem} the queue ${describeValue(nested)}; destroy that queue first, or remove the jobs by their ids`,
    );
  }
  const foreign = await foreignKeyOf(store, keys, tests, remaining);
  if (foreign !== undefined) {
    throw invalid(
      `${problem} the key ${describeValue(foreign)}, which is not the queue's; ` +
        'move or delete such keys first, or remove the jobs by their ids',
    );
  }

  const deletions = prefixes.map((prefix) => op.delete({ prefix }));
  // The workers' keys sort last below `.queue/`, so this range deletes all other keys there.
  deletions.push(op.delete({ from: keys.internalPrefix, to: keys.workers }));
  try {
    await commitWithReserve(store, [], [...deletions, unregisterOperation(store, keys.name)], [], remaining());
  } catch (error) {
    // A user may have the permissions for the queue's own keys, but not for the list of queues.
    if (!(error instanceof StoreError) || error.kind !== 'denied') throw error;
    await commitWithReserve(store, [], deletions, [], remaining());
  }
}

/** Reads the names of the queues below this one, if the user may, and the store's test of each kind of key. */
async function inspect(
  store: BasicStore,
  keys: QueueKeys,
  remaining: () => CallOptions,
): Promise<{ readonly listed: readonly string[]; readonly tests: readonly OperationResult[] }> {
  const tests = SHAPES.map(([kind, { conditions }]) => {
    const prefix = keys.of(kind, '');
    const readFirst = [op.range({ prefix, limit: 1 })];
    return op.txn(conditions(prefix), readFirst, readFirst);
  });
  const read = async (more: readonly Operation[]): Promise<readonly OperationResult[]> => {
    try {
      return (await commitWithReserve(store, [], [...more, ...tests], [], remaining())).results;
    } catch (error) {
      // One request may compare about a million keys. The keys of a longer queue are read instead.
      if (!(error instanceof StoreError) || error.kind !== 'invalid') throw error;
      return (await commitWithReserve(store, [], more, [], remaining())).results;
    }
  };

  try {
    const [list, ...results] = await read([queuesBelowOperation(keys.name)]);
    const listed = list?.kind === 'range' ? list.keyValues.flatMap(({ key }) => queueIn(key) ?? []) : [];
    return { listed, tests: results };
  } catch (error) {
    if (!(error instanceof StoreError) || error.kind !== 'denied') throw error;
    return { listed: [], tests: await read([]) };
  }
}

/**
 * Returns a key that the queue has not written, if one is found. Reading a long queue would cost many times its
 * deletion, so all keys of a kind are read only if the first one or the store's own test raises a doubt.
 */
async function foreignKeyOf(
  store: BasicStore,
  keys: QueueKeys,
  tests: readonly OperationResult[],
  remaining: () => CallOptions,
): Promise<string | undefined> {
  for (const [at, [kind, { matches }]] of SHAPES.entries()) {
    const test = tests[at];
    if (test?.kind === 'txn') {
      const first = firstKeyValueOf(test.results[0]);
      if (first === undefined || (test.succeeded && matches(first))) continue;
    }
    for await (const found of store.kv.scan({ prefix: keys.of(kind, ''), ...remaining() })) {
      if (!matches(found)) return decodeUtf8(found.key);
    }
  }
  return undefined;
}
