/** Transaction conditions from @quorate/api, wrapped to throw ClientErrors. */

import { type Condition, type Conditions, when as storeWhen } from '@quorate/api';
import type { Check } from '@quorate/api/arguments';
import { Compare } from '@quorate/proto';
import { allWithClientErrors, checks } from './arguments/checks.js';
import { checkAndCopyMessage } from './arguments/request.js';
import { invalidRequest } from './common/errors.js';

/** Builds transaction conditions. For a missing key, the version, revisions and lease ID all count as 0. */
export const when: Conditions = allWithClientErrors(storeWhen);

/** Validates the transaction conditions that a caller passed, and returns a copy. */
export const conditionsOf: Check<readonly Condition[]> = checks.listOf((name, value) => {
  const condition = checkAndCopyMessage(name, value, Compare);
  if (condition.key.length === 0) {
    throw invalidRequest(`${name} has no key; create the condition with the \`when\` helper`);
  }
  return condition;
}, 'a list of conditions created with `when`');
