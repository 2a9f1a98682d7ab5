/** Shows permissions as ranges of keys. */
import type { VNode } from 'preact';
import { formatNumber } from '../../common/format.js';
import { KeyText } from '../../kit/index.js';
import type { Permission, Permissions } from '../../protocol/users.js';

const TYPES: Readonly<Record<Permission['type'], string>> = {
  read: 'Read',
  write: 'Write',
  readwrite: 'Read and write',
};
const SHAPES = { key: 'key', prefix: 'prefix', range: 'from', cluster: 'as a permission on the cluster:' } as const;
const EVERYTHING = 'Everything, including users and members';

interface Props {
  readonly of: { readonly isRoot: boolean; readonly permissions: Permissions };
}

function Range({
  permission: { shape, key, end },
  wrap = false,
}: {
  readonly permission: Permission;
  readonly wrap?: boolean;
}): VNode {
  if (shape === 'all') return <span>all keys</span>;
  return (
    <>
      <span class="muted">{SHAPES[shape]}</span> <KeyText value={key} wrap={wrap} />{' '}
      {shape === 'range' && <span class="muted">{end ? 'to before' : 'on'}</span>}{' '}
      {end && <KeyText value={end} wrap={wrap} />}
    </>
  );
}

/** One line for a table's cell. */
export function PermissionSummary({ of: { isRoot, permissions } }: Props): VNode {
  const [first] = permissions.first;
  if (isRoot) return <span>Everything</span>;
  if (first === undefined) return <span class="muted">Nothing</span>;
  return (
    <span class="work-line">
      <span>{TYPES[first.type]}</span> <Range permission={first} />
      {permissions.count > 1 && <span class="muted">and {formatNumber(permissions.count - 1)} more</span>}
    </span>
  );
}

export function PermissionList({ of: { isRoot, permissions } }: Props): VNode {
  const { first, count } = permissions;
  if (isRoot || count === 0) return <p>{isRoot ? EVERYTHING : 'No key may be read or written'}.</p>;
  return (
    <ul class="work-list" aria-label="Permissions">
      {first.map((permission) => (
        <li class="users-permission">
          <span>{TYPES[permission.type]}</span>
          <span>
            <Range permission={permission} wrap />
          </span>
        </li>
      ))}
      {count > first.length && <li class="muted">and {formatNumber(count - first.length)} more</li>}
    </ul>
  );
}
