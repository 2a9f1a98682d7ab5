/** Saves a key. Every write of the page is a transaction that fails unless its keys are as the user saw them. */

import { type Result, StoreError, type StoreResponse } from '@quorate/member';
import { storeError } from '@quorate/member/serving';
import { type Compare, type Key, type Operation, putOf, type TxnResponse } from '@quorate/state-machine';
import { changesOfKey } from '@quorate/state-machine/browse/changes';
import type { KeysCalls } from '@quorate/ui/protocol/keys';
import { bytesArgument, checks } from '../common/arguments.js';
import { type PageCallContext, type PageCallTable, write } from '../common/call.js';
import { conflict } from '../common/errors.js';
import { key, shape } from './arguments.js';
import { browse, WORK_MAX } from './browsing.js';

/** Condition that the key was last modified at `modRevision`. 0 means that the key does not exist. */
export function modRevisionEquals(name: Key, modRevision: number): Compare {
  return { key: name, rangeEnd: undefined, target: 'mod', result: 'equal', operand: modRevision };
}

export function deletionOf(name: Key): Operation {
  return { kind: 'delete', key: name, rangeEnd: undefined, returnPrevious: false };
}

/** Throws a conflict with the message `otherwise` unless all compares hold. */
export async function transact(
  { executor }: PageCallContext,
  compares: readonly Compare[],
  success: readonly Operation[],
  otherwise: string,
): Promise<TxnResponse> {
  const operation = { kind: 'txn', compares, success, failure: [] } as const;
  const result = await new Promise<Result<StoreResponse>>((resolve) =>
    executor.execute({ operation, limits: undefined }, resolve),
  );

  if (!result.ok) throw new StoreError(result.code, result.outcome, result.message);
  if (result.value.kind === 'error') throw storeError(result.value);
  const response = result.value as TxnResponse;
  if (!response.succeeded) throw conflict(otherwise);
  return response;
}

export const WRITE_CALLS: PageCallTable<Pick<KeysCalls, 'keys/put'>> = {
  'keys/put': write(
    shape({ key, value: bytesArgument, ifRevision: checks.count, seenRevision: checks.optional(checks.count) }),
    async (given, context) => {
      // The response to a new key is lost, a program consumes and deletes that key, and the user clicks again. No
      // compare can tell that the key has existed, but the history can.
      const after = given.seenRevision;
      if (after !== undefined) {
        const { revisions } = await browse(context, (view) =>
          changesOfKey(view, given.key, { through: view.revision, after, limit: 1, workMax: WORK_MAX }),
        );
        if (revisions.length > 0) throw conflict('this key has been written since your first attempt: see its history');
      }

      const exists = given.ifRevision > 0;
      const put = putOf(given.key, given.value, { ignoreLease: exists });
      const otherwise = exists ? 'the key has changed since it was read' : 'this key already exists';
      const done = await transact(context, [modRevisionEquals(given.key, given.ifRevision)], [put], otherwise);
      return { revision: done.revision };
    },
  ),
};
