/** The calls that change keys. Each is one transaction, which fails unless the keys are as the user saw them. */

import { QuorateError, type Result, type StoreResponse } from '@quorate/replica';
import { storeError } from '@quorate/replica/serving';
import { type Compare, type Key, type Operation, putOf, type TxnResponse } from '@quorate/store';
import { keyRangeOf, prefixInterval } from '@quorate/store/keyspace/key-ranges';
import type { KeysCalls } from '@quorate/ui/protocol/keys';
import { bytesArgument, checks } from '../common/arguments.js';
import { type PageCallContext, type PageCallTable, write } from '../common/call.js';
import { conflict } from '../common/errors.js';
import { KEYS_MAX, key, listOf, revision, shape } from './arguments.js';

/** Condition that the key was last modified at `modRevision`. 0 means that the key does not exist. */
export function modRevisionEquals(name: Key, modRevision: number): Compare {
  return { key: name, rangeEnd: undefined, target: 'mod', result: 'equal', operand: modRevision };
}

export function deletionOf(name: Key): Operation {
  return { kind: 'delete', key: name, rangeEnd: undefined, returnPrevious: false };
}

/** Throws a conflict with the message `otherwise` unless all compares hold. */
export async function transact(
  { door }: PageCallContext,
  compares: readonly Compare[],
  success: readonly Operation[],
  otherwise: string,
): Promise<TxnResponse> {
  const operation = { kind: 'txn', compares, success, failure: [] } as const;
  const result = await new Promise<Result<StoreResponse>>((resolve) =>
    door.execute({ operation, limits: undefined }, resolve),
  );

  if (!result.ok) throw new QuorateError(result.code, result.outcome, result.message);
  if (result.value.kind === 'error') throw storeError(result.value);
  const response = result.value as TxnResponse;
  if (!response.succeeded) throw conflict(otherwise);
  return response;
}

function deletedBy(response: TxnResponse): { readonly revision: number; readonly deleted: number } {
  const deleted = response.responses.reduce((sum, one) => sum + (one.kind === 'delete' ? one.deleted : 0), 0);
  return { revision: response.revision, deleted };
}

export const WRITE_CALLS: PageCallTable<Pick<KeysCalls, 'keys/put' | 'keys/delete' | 'keys/delete-prefix'>> = {
  'keys/put': write(shape({ key, value: bytesArgument, ifRevision: checks.count }), async (given, context) => {
    const exists = given.ifRevision > 0;
    const put = putOf(given.key, given.value, { ignoreLease: exists });
    const otherwise = exists ? 'the key has changed since it was read' : 'this key already exists';
    return {
      revision: (await transact(context, [modRevisionEquals(given.key, given.ifRevision)], [put], otherwise)).revision,
    };
  }),

  'keys/delete': write(
    shape({ keys: listOf(checks.record(shape({ key, ifRevision: revision })), 1, KEYS_MAX) }),
    async ({ keys }, context) => {
      const compares = keys.map((one) => modRevisionEquals(one.key, one.ifRevision));
      const deletions = keys.map((one) => deletionOf(one.key));
      return deletedBy(
        await transact(context, compares, deletions, 'a key has changed since it was read, so nothing was deleted'),
      );
    },
  ),

  'keys/delete-prefix': write(
    shape({ prefix: key, seenRevision: revision }),
    async ({ prefix, seenRevision }, context) => {
      const range = keyRangeOf(prefixInterval(prefix));
      const operand = Math.min(seenRevision + 1, Number.MAX_SAFE_INTEGER);
      const isUnchanged: Compare = { ...range, target: 'mod', result: 'less', operand };
      const deletion = { kind: 'delete', ...range, returnPrevious: false } as const;
      return deletedBy(
        await transact(
          context,
          [isUnchanged],
          [deletion],
          'a key in this folder was modified in the meantime, so nothing was deleted',
        ),
      );
    },
  ),
};
