/**
 * The process that owns a member is a caller like any other, with every permission. All its calls pass through this
 * executor.
 */

import { type StateMachine, SYSTEM } from '@quorate/state-machine';
import type { MemberExecutor } from './interface/api.js';
import { type ServedExecutor, UserExecutor } from './user-executor.js';

/** Types an executor with the additions that Quorate's own servers use. */
export function servedExecutor(executor: MemberExecutor): ServedExecutor {
  return executor as ServedExecutor;
}

/** Returns the member's callback API with every permission, for the member's own process. */
export function privilegedExecutor(executor: MemberExecutor): ServedExecutor {
  return new UserExecutor(servedExecutor(executor), SYSTEM);
}

/** Returns the member's own store, whichever executor this is. That store checks no permission. */
export function uncheckedStoreOf(executor: Pick<MemberExecutor, 'rights'>): StateMachine {
  return executor.rights() as StateMachine;
}
