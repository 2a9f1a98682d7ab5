/**
 * The process that owns a member is a caller like any other, with every permission. All its calls pass through this
 * door.
 */

import { type Store, SYSTEM } from '@quorate/store';
import { directDoor } from './arguments/door.js';
import type { MemberDoor } from './interface/api.js';
import { type ServedDoor, UserDoor } from './user-door.js';

/**
 * Like directDoor(), but typed with the methods and fields that only this repository's packages use. A program may pass
 * a door of its own, which is why ServedDoor declares its additions as optional.
 */
export function servedDoor(door: MemberDoor): ServedDoor {
  return directDoor(door) as ServedDoor;
}

/**
 * Returns the member's callback API with every permission, for the member's own process. Like directDoor(), it neither
 * validates arguments nor copies bytes.
 */
export function privilegedDoor(door: MemberDoor): ServedDoor {
  return new UserDoor(servedDoor(door), SYSTEM);
}

/** Returns the member's own store, whichever door this is. That store checks no permission. */
export function uncheckedStoreOf(door: Pick<MemberDoor, 'rights'>): Store {
  return door.rights() as Store;
}
