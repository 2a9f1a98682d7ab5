/** All calls that every member serves. */
import { CLUSTER_CALLS } from './cluster/calls.js';
import type { AnyCallTable } from './common/call.js';
import { KEYS_CALLS } from './keys/calls.js';
import { SESSION_CALLS, type SessionContext } from './session.js';
import { USERS_CALLS } from './users/calls.js';
import { WORK_CALLS } from './work/calls.js';

function usingRecords(table: AnyCallTable): AnyCallTable {
  return Object.fromEntries(Object.entries(table).map(([name, call]) => [name, { ...call, usesRecords: true }]));
}

export const TABLES: readonly AnyCallTable<SessionContext>[] = [
  SESSION_CALLS,
  CLUSTER_CALLS,
  usingRecords(KEYS_CALLS),
  usingRecords(WORK_CALLS),
  USERS_CALLS,
];

export const CALLS: ReadonlyMap<string, AnyCallTable<SessionContext>[string]> = new Map(TABLES.flatMap(Object.entries));
