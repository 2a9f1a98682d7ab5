/** Finds the key for which a store has refused a transaction. etcd's errors name none. */
import { contains, type KeySpan } from '../arguments/key-order.js';
import type { Operation } from '../backend/backend.js';
import { invalid, StoreError, withDetail } from '../common/errors.js';
import { formatNameList, textOfId } from '../common/key-texts.js';
import { keyIdOf, octets } from '../common/octets.js';
import { spansChangedBy } from './once-markers.js';

/** A process may hold several copies of the library, so the operation carries its reason itself. */
const REASON = Symbol.for('quorate.refusal');

/** Returns an operation that fails its whole transaction if its branch runs, and only then. */
export function refusal(key: Uint8Array | string, reason?: string): Operation {
  const read = { key: octets(key), revision: Number.MAX_SAFE_INTEGER, countOnly: true };
  return Object.defineProperty({ requestRange: read }, REASON, { value: reason });
}

/** Adds the key to the error's message, and returns the error. */
export function withRefusedKey(error: unknown, ...branches: readonly (readonly Operation[])[]): unknown {
  if (!(error instanceof StoreError) || error.kind !== 'invalid') return error;
  if (error.code === 'future-revision') {
    const reason = leavesOf(branches.flat())
      .map((leaf) => (leaf as { readonly [REASON]?: string })[REASON])
      .find(Boolean);
    if (reason !== undefined) return invalid(reason);
  }
  const detail = detailOf(error.message, branches);
  return detail === undefined ? error : withDetail(error, detail);
}

function detailOf(message: string, branches: readonly (readonly Operation[])[]): string | undefined {
  if (message.includes('duplicate key')) {
    const keys = branches.flatMap(duplicatesIn).map(textOfId);
    return keys.length === 0 ? undefined : `only one operation may write ${formatNameList(keys)}`;
  }
  if (!message.includes('key not found')) return undefined;
  const keys = leavesOf(branches.flat()).flatMap(({ requestPut: put }) =>
    put?.key !== undefined && put.ignoreLease === true && !put.lease ? [textOfId(keyIdOf(put.key))] : [],
  );
  return keys.length === 0 ? undefined : `keepLease requires an existing key, and was set for ${formatNameList(keys)}`;
}

function branchesOf({ requestTxn }: Operation): readonly (readonly Operation[])[] {
  return requestTxn === undefined ? [] : [requestTxn.success ?? [], requestTxn.failure ?? []];
}

function leavesOf(operations: readonly Operation[]): readonly Operation[] {
  return operations.flatMap((one) => (one.requestTxn === undefined ? [one] : leavesOf(branchesOf(one).flat())));
}

function spansOf(operation: Operation, kind: keyof Operation): readonly KeySpan[] {
  return spansChangedBy(leavesOf([operation]).filter((leaf) => leaf[kind] !== undefined));
}

/** Returns the keys that one operation of a branch puts, and another puts or deletes. */
function duplicatesIn(branch: readonly Operation[]): readonly string[] {
  const duplicates = branch.flatMap(branchesOf).flatMap(duplicatesIn);
  const putAt = new Map<string, number>();
  for (const [at, operation] of branch.entries()) {
    for (const { start } of spansOf(operation, 'requestPut')) {
      if ((putAt.get(start) ?? at) !== at) duplicates.push(start);
      putAt.set(start, at);
    }
  }

  for (const [at, operation] of branch.entries()) {
    if (duplicates.length > 0) break;
    for (const span of spansOf(operation, 'requestDeleteRange')) {
      for (const [id, other] of putAt) if (other !== at && contains(span, id)) duplicates.push(id);
    }
  }
  return duplicates;
}
