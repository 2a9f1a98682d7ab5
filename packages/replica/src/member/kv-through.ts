/** Builds the `kv` API on a member's callback interface (MemberDoor), so that servers can restrict the API to one user's permissions. */
import type { Kv, MemberDoor } from '../api/api.js';
import { settler } from '../api/member-errors.js';
import type { Store } from '../store/index.js';
import { StoreKv } from './key-value.js';

/** The same functions as `member.kv`, but every command and every read goes through `door`. */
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
    // The cast is safe: StoreKv only reads keys and ranges, which these stores support.
    store: () => door.store() as Store,
  });
}
