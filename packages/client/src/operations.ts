/** Transaction operations from @quorate/api, wrapped to throw ClientErrors. */

import { type Operation, type Operations, op as storeOp } from '@quorate/api';
import type { Check } from '@quorate/api/arguments';
import { RequestOp } from '@quorate/proto';
import { allWithClientErrors, checks } from './arguments/checks.js';
import { checkAndCopyMessage } from './arguments/request.js';
import { invalidRequest } from './common/errors.js';
import { conditionsOf } from './conditions.js';

/** Validates the transaction operations that a caller passed, and returns a copy. */
export const operationsOf: Check<readonly Operation[]> = checks.listOf((name, value) => {
  const operation = checkAndCopyMessage(name, value, RequestOp);
  const isAny = Object.values(operation).some((request) => request !== undefined);
  if (!isAny) throw invalidRequest(`${name} is not an operation; create it with the \`op\` helper`);
  return operation;
}, 'a list of operations created with `op`');

/** Builds transaction operations. A list of operations must not contain two put operations for the same key. */
export const op: Operations = {
  ...allWithClientErrors(storeOp),
  txn: (conditions, success, failure = []) => ({
    requestTxn: {
      compare: conditionsOf('conditions', conditions),
      success: operationsOf('success', success),
      failure: operationsOf('failure', failure),
    },
  }),
};
