/** Finds the key for which a store has refused a transaction. etcd's errors name none. */
import { contains, type KeySpan } from '../arguments/key-order.js';
import { StoreError, withDetail } from '../common/errors.js';
import { formatNameList, textOfId } from '../common/key-texts.js';
import { keyIdOf } from '../common/octets.js';
import type { Operation } from './backend.js';
import { spansChangedBy } from './once-markers.js';

/** Adds the key to the error's message, and returns the error. */
export function withRefusedKey(error: unknown, ...branches: readonly (readonly Operation[])[]): unknown {
  if (!(error instanceof StoreError) || error.kind !== 'invalid') return error;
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
