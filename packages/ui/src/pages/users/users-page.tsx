/** Users and roles, with the permissions that they add up to. */
import type { VNode } from 'preact';
import { useCall } from '../../common/resource.js';
import { href, navigate, route, setParams } from '../../common/route.js';
import { endpoint } from '../../common/session.js';
import {
  Code,
  type Column,
  KeyText,
  Loaded,
  NothingYet,
  Notice,
  Page,
  Panel,
  PropertyList,
  Section,
  Table,
  Tabs,
} from '../../kit/index.js';
import type { Role, User } from '../../protocol/users.js';
import { emptyStateOf, Filter, namesRequest, pagerOf } from '../work/parts.js';
import { PermissionChecker } from './permission-checker.js';
import { PermissionList, PermissionSummary } from './permissions.js';

/** Poll slowly, because users change rarely. */
const SLOW_POLLING = { everyMs: 5000, keepsPrevious: true } as const;

const USER_COLUMNS: readonly Column<User>[] = [
  { title: 'User', cell: ({ name }) => <KeyText value={name} /> },
  { title: 'Roles', cell: (user) => <Roles user={user} /> },
  { title: 'Permissions', needs: 'medium', width: 400, cell: (user) => <PermissionSummary of={user} /> },
];

const ROLE_COLUMNS: readonly Column<Role>[] = [
  { title: 'Role', width: 164, cell: ({ name }) => <KeyText value={name} /> },
  { title: 'Permissions', cell: (role) => <PermissionSummary of={role} /> },
];

function Roles({ user: { roles }, hasLinks }: { readonly user: User; readonly hasLinks?: boolean }): VNode {
  if (roles.length === 0) return <span class="muted">None</span>;
  return (
    <>
      {roles.map((role, at) => (
        <>
          {at > 0 && ', '}
          {hasLinks ? (
            <a href={href('users', { tab: 'roles', role: role.base64 })}>
              <KeyText value={role} wrap />
            </a>
          ) : (
            <KeyText value={role} />
          )}
        </>
      ))}
    </>
  );
}

function UserPanel({ name, isEnabled }: { readonly name: string; readonly isEnabled: boolean }): VNode {
  const found = useCall('user', { name: { base64: name } }, SLOW_POLLING);
  return (
    <Panel
      title={found.data ? <KeyText value={found.data.name} /> : 'User'}
      onClose={() => setParams({ user: undefined })}
    >
      <Loaded resource={found}>
        {(user) => (
          <>
            <PropertyList facts={{ Roles: <Roles user={user} hasLinks /> }} />
            <PermissionChecker
              user={name}
              title={isEnabled ? 'May this user do that?' : 'May this user do that, once authentication is enabled?'}
            />
            <Section title="Permissions" summary="of all roles together">
              <PermissionList of={user} />
            </Section>
          </>
        )}
      </Loaded>
    </Panel>
  );
}

function RolePanel({ name }: { readonly name: string }): VNode {
  const found = useCall('role', { name: { base64: name } }, SLOW_POLLING);
  return (
    <Panel
      title={found.data ? <KeyText value={found.data.name} /> : 'Role'}
      onClose={() => setParams({ role: undefined })}
    >
      <Loaded resource={found}>
        {(role) => (
          <Section title="Permissions">
            <PermissionList of={role} />
          </Section>
        )}
      </Loaded>
    </Panel>
  );
}

function RoleList(): VNode {
  const roles = useCall('roles', namesRequest(), SLOW_POLLING);
  const code = `quorate role add worker --endpoint ${endpoint()}\nquorate role grant-permission worker readwrite --prefix jobs/ --endpoint ${endpoint()}`;
  const nothing = (
    <NothingYet icon="user" title="No roles" samples={{ quorate: code }}>
      A role gives its users permissions on keys.
    </NothingYet>
  );

  return (
    <Loaded resource={roles}>
      {(page) => (
        <Table
          label="Roles"
          columns={ROLE_COLUMNS}
          rows={page.rows}
          rowKey={({ name }) => name.base64}
          openKey={route.value.params.role}
          onOpen={({ name }) => setParams({ role: name.base64 })}
          empty={emptyStateOf('roles', nothing)}
          footer={pagerOf(page)}
        />
      )}
    </Loaded>
  );
}

const AUTH_OFF_TEXT = 'Any client can read and change every key.';

function enableAuthCommands(hasRoot: boolean): string {
  const commands = [...(hasRoot ? [] : ['user add root']), 'auth enable'];
  return commands.map((command) => `quorate ${command} --endpoint ${endpoint()}`).join('\n');
}

export function UsersPage(): VNode {
  const { tab, user, role, filter, after } = route.value.params;
  const isRoles = tab === 'roles';
  const users = useCall('users', isRoles ? {} : namesRequest(), SLOW_POLLING);
  const { isEnabled = true, seesAll = true, hasRoot = false, total } = users.data ?? {};
  const panel = isRoles
    ? role && <RolePanel key={role} name={role} />
    : user && <UserPanel key={user} name={user} isEnabled={isEnabled} />;

  if (!isEnabled && total === 0 && (tab ?? filter ?? after) === undefined) {
    return (
      <Page title="Users and roles">
        <NothingYet icon="user" title="Authentication is disabled" samples={{ quorate: enableAuthCommands(false) }}>
          {AUTH_OFF_TEXT} To restrict access, add the root user and enable authentication. No restart is needed.
        </NothingYet>
      </Page>
    );
  }

  return (
    <Page
      title="Users and roles"
      summary={!seesAll && 'Without the root role, you can see only your own user and roles.'}
      actions={<Filter label={isRoles ? 'Filter roles' : 'Filter users'} />}
      panel={panel}
    >
      {!isEnabled && (
        <Notice tone="warn" title={`Authentication is disabled. ${AUTH_OFF_TEXT}`}>
          <div class="stack">
            <p>
              These permissions apply once {!hasRoot && 'the user root exists and '}you enable authentication, which
              gives root every permission:
            </p>
            <Code text={enableAuthCommands(hasRoot)} />
          </div>
        </Notice>
      )}
      <Tabs
        label="Users or roles"
        options={[
          { value: 'users', label: 'Users' },
          { value: 'roles', label: 'Roles' },
        ]}
        value={isRoles ? 'roles' : 'users'}
        onChange={(value) => navigate('users', { tab: value })}
      />
      {isRoles ? (
        <RoleList />
      ) : (
        <Loaded resource={users}>
          {(page) => (
            <Table
              label="Users"
              columns={USER_COLUMNS}
              rows={page.rows}
              rowKey={({ name }) => name.base64}
              openKey={user}
              onOpen={({ name }) => setParams({ user: name.base64 })}
              empty={emptyStateOf('users', <NothingYet icon="user" title="No users" />)}
              footer={pagerOf(page)}
            />
          )}
        </Loaded>
      )}
    </Page>
  );
}
