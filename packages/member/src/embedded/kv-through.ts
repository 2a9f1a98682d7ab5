/**
 * Builds a `kv` on top of a member's callback interface (MemberExecutor). An executor that enforces one user's
 * permissions gives a `kv` for that user.
 */
import { Kv, Leases, systemClock, Writes } from '@quorate/api';
import { instrumentBackend } from '@quorate/store/internal';
import type { MemberExecutor, ServedKv } from '../member/interface/api.js';
import { servedExecutor } from '../member/privileged-executor.js';
import { MemberBackend, type MemberBackendOptions } from './backend.js';

type KvOptions = Pick<MemberBackendOptions, 'limits' | 'repeated' | 'haltError'>;

export function kvThrough(executor: MemberExecutor, options: KvOptions): Kv {
  return kvOver(backendOf(executor, options));
}

/** Like kvThrough(), for the HTTP API. `reads` counts the reads for the member's metrics. */
export function servedKvThrough(
  executor: MemberExecutor,
  options: KvOptions,
  reads?: MemberBackend['reads'],
): ServedKv {
  const backend = backendOf(executor, options, reads);
  const execute: ServedKv['execute'] = (command) => backend.execute(command, {}, (response) => response);
  return Object.assign(kvOver(backend), { execute });
}

function backendOf(executor: MemberExecutor, options: KvOptions, reads?: MemberBackend['reads']): MemberBackend {
  return new MemberBackend(servedExecutor(executor), { ...options, clock: systemClock, name: '' }, reads);
}

function kvOver(backend: MemberBackend): Kv {
  return new Kv(instrumentBackend(backend), new Writes(backend, new Leases(backend.leases)));
}
