/**
 * Builds the `kv` API on top of a member's callback interface (MemberDoor). A server can pass an interface that enforces one user's
 * permissions, and so get a `kv` API for that user.
 */

import type { Store } from '@quorate/store';
import type { Kv, MemberDoor } from './interface/api.js';
import { settler } from './interface/member-errors.js';
import { StoreKv, type StoreOwner } from './key-value.js';

/**
 * Returns the same API as `member.kv`, but sends every command and every read through the given callback interface (`door`). If
 * `memberKv` is the member's own `kv`, the reads count in that member's metrics.
 */
export function kvThrough(door: MemberDoor, memberKv?: Kv): Kv {
  const owner: StoreOwner = {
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
  };
  return new StoreKv(owner, memberKv instanceof StoreKv ? memberKv : undefined);
}
