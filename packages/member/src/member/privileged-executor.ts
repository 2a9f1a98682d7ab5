/**
 * The process that owns a member is a caller like any other, with every permission. All its calls pass through this
 * door.
 */

import { type StateMachine, SYSTEM } from '@quorate/state-machine';
import type { MemberDoor } from './interface/api.js';
import { type ServedDoor, UserDoor } from './user-executor.js';

/** Types a door with the additions that Quorate's own servers use. */
export function servedDoor(door: MemberDoor): ServedDoor {
  return door as ServedDoor;
}

/** Returns the member's callback API with every permission, for the member's own process. */
export function privilegedDoor(door: MemberDoor): ServedDoor {
  return new UserDoor(servedDoor(door), SYSTEM);
}

/** Returns the member's own store, whichever door this is. That store checks no permission. */
export function uncheckedStoreOf(door: Pick<MemberDoor, 'rights'>): StateMachine {
  return door.rights() as StateMachine;
}
