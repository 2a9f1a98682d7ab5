/**
 * Builds the `kv` API on top of a member's callback interface (MemberDoor). A server can pass an interface that
 * enforces one user's permissions, and so get a `kv` API for that user.
 */
import { Leases, systemClock, Writes } from '@quorate/api';
import type { Kv, MemberDoor } from '../member/interface/api.js';
import type { ServedDoor } from '../member/user-door.js';
import { MemberBackend, type MemberBackendOptions } from './backend.js';
import { MemberKv } from './kv.js';

/**
 * Returns the same API as `member.kv`, but sends every command and every read through the given callback interface
 * (`door`). If `memberKv` is the member's own `kv`, the reads count in that member's metrics.
 */
export function kvThrough(door: MemberDoor, memberKv?: Kv): Kv {
  return kvOver(door as ServedDoor, {}, memberKv && MemberKv.backendOf(memberKv)?.reads);
}

export function kvOver(
  door: ServedDoor,
  options: Pick<MemberBackendOptions, 'repeated' | 'haltError'>,
  reads?: MemberBackend['reads'],
): Kv {
  const backend = new MemberBackend(door, { clock: systemClock, name: '', ...options }, reads);
  return new MemberKv(backend, new Writes(backend, new Leases(backend.leases)));
}
