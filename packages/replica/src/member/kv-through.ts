/**
 * Builds the `kv` API on top of a MemberDoor, the callback interface of a member. Servers use this to restrict the API to one user's
 * permissions.
 */
import type { Kv, MemberDoor } from '../api/api.js';
import { settler } from '../api/member-errors.js';
import type { Store } from '../store/index.js';
import { StoreKv } from './key-value.js';

/** Returns the same API as `member.kv`, but sends every command and every read through the given callback interface (`door`). */
export function kvThrough(door: MemberDoor): Kv {
  return new StoreKv({
    execute: (command) => new Promise((resolve, reject) => door.execute(command, settler(resolve, reject))),
    readable: (consistency) =>
      new Promise((resolve, reject) =>
        door.read(
          consistency,
          settler(() => resolve(), reject),
        ),
      ),
    // The cast is safe: StoreKv only reads keys and ranges, and every StoreReader supports those reads.
    store: () => door.store() as Store,
  });
}
