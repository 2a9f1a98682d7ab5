/**
 * Defines the options and help text for `quorate user`, `role` and `auth`. The implementations are loaded on demand.
 */
import { type Command, Option } from 'commander';
import type { CliIo } from '../common/io.js';
import { addExamples, type ClientFlags, clientCommand, contextOf } from '../connection/client-command.js';
import type { KeyArguments, KeyFlags } from './users.js';

export function addUsers(program: Command, io: CliIo): void {
  addAuth(program.command('auth').description('Enable and disable authentication.'), io);
  addUser(program.command('user').description('Manage users and their roles.'), io);
  addRole(program.command('role').description('Manage roles and their permissions.'), io);
}

function addAuth(auth: Command, io: CliIo): void {
  const enable = clientCommand(
    auth,
    'enable',
    'Enable authentication for all requests. The root user must already exist.',
  ).action(async (options: ClientFlags) => (await import('./users.js')).enable(io, options));
  addExamples(enable, 'quorate user add root', 'quorate auth enable');
  clientCommand(auth, 'disable', 'Disable authentication, allowing all requests without credentials.').action(
    async (options: ClientFlags) => (await import('./users.js')).disable(io, options),
  );
  clientCommand(auth, 'rotate-key', 'Sign tokens with a new key. All existing tokens become invalid.').action(
    async (options: ClientFlags) => (await import('../cluster/members.js')).rotateKey(contextOf(io, options)),
  );
  clientCommand(auth, 'status', 'Show whether authentication is enabled.').action(async (options: ClientFlags) =>
    (await import('./users.js')).status(io, options),
  );
}

function addUser(user: Command, io: CliIo): void {
  const add = clientCommand(user, 'add', 'Add a user.')
    .argument(
      '<name[:password]>',
      'user name and password (the password is read from standard input if only a name is given)',
    )
    .option('--no-password', 'create a user without a password, for client certificate authentication')
    .action(async (name: string, options: ClientFlags & { readonly password: boolean }) =>
      (await import('./users.js')).addUser(io, name, options),
    );
  addExamples(add, 'quorate user add anna < password.txt', 'quorate user add --no-password backup');

  clientCommand(user, 'passwd', "Change a user's password, and invalidate the user's tokens.")
    .argument(
      '<name[:password]>',
      'user name and password (the password is read from standard input if only a name is given)',
    )
    .action(async (name: string, options: ClientFlags) =>
      (await import('./users.js')).changePassword(io, name, options),
    );

  clientCommand(user, 'delete', 'Delete a user.')
    .argument('<name>')
    .action(async (name: string, options: ClientFlags) => (await import('./users.js')).deleteUser(io, name, options));

  clientCommand(user, 'list', 'List all users.').action(async (options: ClientFlags) =>
    (await import('./users.js')).listUsers(io, options),
  );

  clientCommand(user, 'get', "Show a user's roles.")
    .argument('<name>')
    .action(async (name: string, options: ClientFlags) => (await import('./users.js')).showUser(io, name, options));

  const grant = clientCommand(user, 'grant-role', 'Grant a role to a user.')
    .argument('<name>')
    .argument('<role>')
    .action(async (name: string, role: string, options: ClientFlags) =>
      (await import('./users.js')).grantRole(io, name, role, options),
    );
  addExamples(grant, 'quorate user grant-role anna writer');

  clientCommand(user, 'revoke-role', 'Revoke a role from a user.')
    .argument('<name>')
    .argument('<role>')
    .action(async (name: string, role: string, options: ClientFlags) =>
      (await import('./users.js')).revokeRole(io, name, role, options),
    );

  clientCommand(user, 'leases', "Show the number of leases per user, or list one user's leases.")
    .argument('[name]', 'name of an existing or deleted user')
    .action(async (name: string | undefined, options: ClientFlags) =>
      (await import('./user-leases.js')).showLeases(io, name, options),
    );

  const revoke = clientCommand(user, 'revoke-leases', "Revoke all of a user's leases and delete the attached keys.")
    .argument('<name>', 'name of an existing or deleted user')
    .action(async (name: string, options: ClientFlags) =>
      (await import('./user-leases.js')).revokeLeases(io, name, options),
    );
  addExamples(revoke, 'quorate user leases', 'quorate user revoke-leases guest');
}

function addKeyRangeArguments(command: Command, key: string, description: string): Command {
  return command
    .argument(key, description)
    .argument('[end]', 'end of the key range (exclusive)')
    .addOption(new Option('--prefix', 'apply to all keys that start with the given key').conflicts('fromKey'))
    .option('--from-key', 'apply to all keys greater than or equal to the given key');
}

/**
 * Builds the key range as its own object, separate from the command's options. In those options, `key` already means
 * the TLS private key.
 */
function keysOf(
  key: string | undefined,
  end: string | undefined,
  { prefix = false, fromKey = false }: KeyFlags,
): KeyArguments {
  return { key, end, prefix, fromKey };
}

function addRole(role: Command, io: CliIo): void {
  clientCommand(role, 'add', 'Add a role.')
    .argument('<role>')
    .action(async (name: string, options: ClientFlags) => (await import('./users.js')).addRole(io, name, options));

  clientCommand(role, 'delete', 'Delete a role, and revoke it from all users.')
    .argument('<role>')
    .action(async (name: string, options: ClientFlags) => (await import('./users.js')).deleteRole(io, name, options));

  clientCommand(role, 'list', 'List all roles.').action(async (options: ClientFlags) =>
    (await import('./users.js')).listRoles(io, options),
  );

  clientCommand(role, 'get', "Show a role's permissions.")
    .argument('<role>')
    .action(async (name: string, options: ClientFlags) => (await import('./users.js')).showRole(io, name, options));

  const grant = addKeyRangeArguments(
    clientCommand(role, 'grant-permission', 'Grant a key permission or a cluster permission to a role.')
      .argument('<role>')
      .argument(
        '<access>',
        'permission type: "read", "write" or "readwrite" for keys, or "backup" or "monitor" for the cluster',
      ),
    '[key]',
    'key or start of the key range (required for "read", "write" and "readwrite" permissions)',
  ).action(
    async (
      name: string,
      access: string,
      key: string | undefined,
      end: string | undefined,
      options: ClientFlags & KeyFlags,
    ) => (await import('./users.js')).grantPermission(io, name, access, keysOf(key, end, options), options),
  );
  addExamples(
    grant,
    'quorate role grant-permission writer readwrite --prefix jobs/',
    "quorate role grant-permission auditor read --prefix ''",
    'quorate role grant-permission operator monitor',
  );

  addKeyRangeArguments(
    clientCommand(
      role,
      'revoke-permission',
      'Revoke a permission from a role. The key range must match the one that was granted.',
    )
      .argument('<role>')
      .addOption(
        new Option('--cluster', 'treat <key> as the name of a cluster permission').conflicts(['prefix', 'fromKey']),
      ),
    '<key>',
    'key or start of the key range; with --cluster, the permission name ("backup" or "monitor")',
  ).action(async (name: string, key: string, end: string | undefined, options: ClientFlags & KeyFlags) =>
    (await import('./users.js')).revokePermission(io, name, keysOf(key, end, options), options),
  );
}
