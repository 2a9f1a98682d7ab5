/** All calls that every member serves. */
import { CLUSTER_CALLS } from './cluster/calls.js';
import type { AnyTable } from './common/call.js';
import { KEYS_CALLS } from './keys/calls.js';
import { SESSION_CALLS, type SessionContext } from './session.js';
import { USERS_CALLS } from './users/calls.js';
import { WORK_CALLS } from './work/calls.js';

export const TABLES: readonly AnyTable<SessionContext>[] = [
  SESSION_CALLS,
  CLUSTER_CALLS,
  KEYS_CALLS,
  WORK_CALLS,
  USERS_CALLS,
];

export const CALLS: ReadonlyMap<string, AnyTable<SessionContext>[string]> = new Map(TABLES.flatMap(Object.entries));
