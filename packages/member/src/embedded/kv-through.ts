/**
 * Builds a `kv` on top of a member's callback interface (MemberDoor). A door that enforces one user's permissions gives
 * a `kv` for that user.
 */
import { Kv, Leases, systemClock, Writes } from '@quorate/api';
import { instrumentBackend } from '@quorate/store/internal';
import type { MemberDoor, ServedKv } from '../member/interface/api.js';
import { servedDoor } from '../member/privileged-executor.js';
import { MemberBackend, type MemberBackendOptions } from './backend.js';

type KvOptions = Pick<MemberBackendOptions, 'limits' | 'repeated' | 'haltError'>;

export function kvThrough(door: MemberDoor, options: KvOptions): Kv {
  return kvOver(backendOf(door, options));
}

/** Like kvThrough(), for the HTTP API. `reads` counts the reads for the member's metrics. */
export function servedKvThrough(door: MemberDoor, options: KvOptions, reads?: MemberBackend['reads']): ServedKv {
  const backend = backendOf(door, options, reads);
  const execute: ServedKv['execute'] = (command) => backend.execute(command, {}, (response) => response);
  return Object.assign(kvOver(backend), { execute });
}

function backendOf(door: MemberDoor, options: KvOptions, reads?: MemberBackend['reads']): MemberBackend {
  return new MemberBackend(servedDoor(door), { ...options, clock: systemClock, name: '' }, reads);
}

function kvOver(backend: MemberBackend): Kv {
  return new Kv(instrumentBackend(backend), new Writes(backend, new Leases(backend.leases)));
}
