/** Describes permissions for people, and adds up those of several roles. */
import type { AuthState, Permission as Granted, PermissionType } from '@quorate/state-machine';
import { clusterPermissionOf } from '@quorate/state-machine/auth/cluster-permissions';
import { INHERITING_PREFIXES } from '@quorate/state-machine/auth/recipe-keys';
import { RESULT_KEY_BYTES_MAX } from '@quorate/state-machine/browse/view';
import {
  type Interval,
  KeyRanges,
  keyInterval,
  keyRangeOf,
  prefixInterval,
} from '@quorate/state-machine/keyspace/key-ranges';
import type { Permission, Permissions } from '@quorate/ui/protocol/users';
import { toStoredName } from '../../auth/callers.js';
import { jsonKey } from '../common/bytes.js';

const ALL_KEYS = prefixInterval('');
const WRITABLE_BYTES_MAX = 64 * 1024;

interface Access extends Interval {
  readonly type: PermissionType;
}

function permissionOf({ type, from, end }: Access): Permission {
  const key = jsonKey(from);
  // No key is empty, so the zero byte is the first key.
  if (end === ALL_KEYS.end) return { type, key, shape: from <= '\0' ? 'all' : 'range' };
  if (end === keyInterval(from).end) return { type, key, shape: 'key' };
  return end === prefixInterval(from).end
    ? { type, key, shape: 'prefix' }
    : { type, key, shape: 'range', end: jsonKey(end) };
}

function isKeyPermission(permission: Granted): boolean {
  return clusterPermissionOf(permission) === undefined;
}

/** Lists the cluster permissions among `permissions`, and then the ranges. */
function listOf(permissions: readonly Granted[], ranges: readonly Access[], shownMax: number): Permissions {
  const names = [...new Set(permissions.flatMap((one) => clusterPermissionOf(one) ?? []))];
  const ofCluster = names.map((name): Permission => ({ type: 'read', shape: 'cluster', key: jsonKey(name) }));
  let bytes = 0;
  const fitting = ranges.slice(0, shownMax).filter(({ from, end }) => {
    const fits = bytes < RESULT_KEY_BYTES_MAX;
    bytes += from.length + end.length;
    return fits;
  });
  const first = [...ofCluster, ...fitting.map(permissionOf)].slice(0, shownMax);
  return { first, count: names.length + ranges.length };
}

function byStart(one: Access, other: Access): number {
  return Number(one.from > other.from) - Number(one.from < other.from);
}

/** Returns the permissions as they were granted. */
export function grantedPermissions(permissions: readonly Granted[], shownMax: number): Permissions {
  const first = permissions
    .filter(isKeyPermission)
    .slice(0, shownMax)
    .flatMap((one) => new KeyRanges([one]).within(ALL_KEYS).map((keys) => ({ ...keys, type: one.type })));
  return { ...listOf(permissions, first, shownMax), count: permissions.length };
}

/**
 * Returns the merged ranges in key order. A range that may be written and lies within a larger one that may be read is
 * listed after that one, as `readwrite`: people read "all keys, and write jobs/" more easily than three ranges that do
 * not overlap.
 */
export function effectivePermissions(permissions: readonly Granted[], shownMax: number): Permissions {
  const ofKeys = permissions.filter(isKeyPermission);
  const read = new KeyRanges(ofKeys.filter(({ type }) => type !== 'write'));
  const write = new KeyRanges(ofKeys.filter(({ type }) => type !== 'read'));
  const reads = read
    .within(ALL_KEYS)
    .map((keys): Access => ({ ...keys, type: write.covers(keyRangeOf(keys)) ? 'readwrite' : 'read' }));
  const both = new KeyRanges(reads.filter(({ type }) => type === 'readwrite').map(keyRangeOf));
  const writes = write
    .within(ALL_KEYS)
    .filter((keys) => !both.covers(keyRangeOf(keys)))
    .map((keys): Access => ({ ...keys, type: read.covers(keyRangeOf(keys)) ? 'readwrite' : 'write' }));
  return listOf(permissions, [...reads, ...writes].toSorted(byStart), shownMax);
}

/** Returns the keys that a user may write, or undefined if the list would be too long to send. */
export function writableRangesOf({ users, roles }: AuthState, user: string): readonly Interval[] | undefined {
  const granted = users.get(toStoredName(user))?.roles.flatMap((role) => roles.get(role)?.permissions ?? []) ?? [];
  const own = granted.filter((one) => isKeyPermission(one) && one.type !== 'read');
  const bytes = own.reduce((sum, { key, rangeEnd = '' }) => sum + key.length + rangeEnd.length + 32, 0);
  if (bytes > WRITABLE_BYTES_MAX) return undefined;

  const [ranges, all] = [new KeyRanges(own), new KeyRanges(own)];
  for (const prefix of INHERITING_PREFIXES) all.addPrefixed(prefix, ranges);
  return all.within(ALL_KEYS);
}
