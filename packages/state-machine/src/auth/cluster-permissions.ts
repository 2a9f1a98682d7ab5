/**
 * Permissions that concern the cluster instead of keys. They require cluster version 6.
 *
 * A role holds one as a permission on the empty range [quorate:NAME, quorate:NAME). Earlier versions refuse every empty
 * range, so no existing role gains anything by an upgrade. etcd's API and the stored formats carry such a permission
 * like any other.
 */
import type { AuthChange, Permission } from '../model/auth-types.js';

export const CLUSTER_PERMISSIONS = ['backup', 'monitor'] as const;

export type ClusterPermission = (typeof CLUSTER_PERMISSIONS)[number];

/** Returns the key at which the permission's range begins and ends. */
export function clusterPermissionKey(name: ClusterPermission): string {
  return `quorate:${name}`;
}

/** Returns the cluster permission that this range encodes, or undefined for an ordinary key range. */
export function clusterPermissionOf({
  key,
  rangeEnd,
}: Pick<Permission, 'key' | 'rangeEnd'>): ClusterPermission | undefined {
  return key === rangeEnd ? CLUSTER_PERMISSIONS.find((name) => clusterPermissionKey(name) === key) : undefined;
}

/**
 * Returns the change that grants a key or cluster permission. They are separate changes, so that a grant of an empty
 * range in an old log is still rejected on replay.
 */
export function grantOf(role: string, permission: Permission): AuthChange {
  const change = clusterPermissionOf(permission) === undefined ? 'grant-permission' : 'grant-cluster-permission';
  return { change, role, ...permission };
}
