/** Servers with authentication and the users of servers/permission-table.ts. */

import assert from 'node:assert/strict';
import { scryptSync } from 'node:crypto';
import type { TestContext } from 'node:test';
import { Client } from '@quorate/client';
import type { Member } from '@quorate/member';
import { privilegedExecutor } from '@quorate/member/serving';
import { SERVICES } from '@quorate/proto';
import { Jwt } from '@quorate/server/internal';
import { storeOf } from '../common/store-of.js';
import { EtcdServers, freePorts, TestCa } from '../index.js';
import { type CallerName, LEASE, LOCK_LEASE, TOKEN_CALLERS, type TokenCaller } from './permission-table.js';
import { ProtocolClients } from './protocol-clients.js';

const AUTH = SERVICES['etcdserverpb.Auth'];
export const PASSWORD = 'correct horse battery';
/** A password hash with the lowest scrypt cost, so that logins are instant. */
export const CHEAP_HASH: string = `scrypt$1$1$1$$${scryptSync(PASSWORD, '', 32, { N: 2, r: 1, p: 1 }).toString('base64')}`;

export type TokensByCaller = Readonly<Record<TokenCaller, string>>;
export type ClientsByCaller = ReadonlyMap<CallerName, ProtocolClients>;

async function addUsersAndEnableAuth(client: Client, addUser: (name: string) => Promise<unknown>): Promise<void> {
  const { auth } = client;
  for (const id of [LEASE, LOCK_LEASE]) await storeOf(client).leases.grant(1000, { id, keepAlive: false });
  const mine = { key: Buffer.from('mine'), value: Buffer.from('0'), lease: LEASE };
  await client.call(SERVICES['etcdserverpb.KV'].Put, mine);

  for (const name of ['root', 'former', 'outsider', 'reader', 'writer']) await addUser(name);
  await auth.grantRole('root', 'root');
  for (const [user, role, ofMine, ofShared] of [
    ['reader', 'reads', 'read', 'read'],
    ['writer', 'writes', 'write', 'readwrite'],
  ] as const) {
    await auth.addRole(role);
    await auth.grantPermission(role, ofMine, 'mine');
    await auth.grantPermission(role, ofShared, { prefix: 'shared' });
    await auth.grantRole(user, role);
  }

  await auth.enable();
}

/** Logs every user in. If the user `former` is already deleted, pass its old token as `former`. */
export async function logIn(client: Client, former?: string): Promise<TokensByCaller> {
  const tokens: Record<string, string> = { nobody: '', stranger: 'invented.17', ...(former && { former }) };
  for (const name of TOKEN_CALLERS) {
    tokens[name] ??= (await client.call(AUTH.Authenticate, { name, password: PASSWORD })).token;
  }
  return tokens as TokensByCaller;
}

async function logInAndDeleteFormer(client: Client): Promise<TokensByCaller> {
  const tokens = await logIn(client);
  await client.call(AUTH.UserDelete, { name: 'former' }, { metadata: { token: tokens.root } });
  return tokens;
}

/** Creates the users from servers/permission-table.ts and enables authentication. Returns each caller's token. */
export async function setUpAuth({
  address,
  member,
}: {
  readonly address: string;
  readonly member: Pick<Member, 'executor'>;
}): Promise<TokensByCaller> {
  const client = new Client({ endpoints: [address] });
  try {
    await addUsersAndEnableAuth(client, (user) => {
      const operation = { kind: 'auth', change: 'add-user', user, passwordHash: CHEAP_HASH } as const;
      return new Promise((resolve) =>
        privilegedExecutor(member.executor).execute({ operation, limits: undefined }, resolve),
      );
    });
    return await logInAndDeleteFormer(client);
  } finally {
    await client.close();
  }
}

export function clientsOf(t: TestContext, address: string, tokens: TokensByCaller): ClientsByCaller {
  return new Map(TOKEN_CALLERS.map((name) => [name, new ProtocolClients(t, { address, token: tokens[name] })]));
}

export interface AuthServerProcess {
  readonly callers: ClientsByCaller;
  /** The auth revision after the setup. */
  readonly revision: number;
}

/**
 * Starts etcd or `quorate-etcd`. Returns test clients that have logged in with passwords and hold etcd's "simple"
 * tokens.
 */
export async function startWithPasswords(t: TestContext, command: readonly string[]): Promise<AuthServerProcess> {
  const servers = await EtcdServers.start({ command, flags: { 'bcrypt-cost': '4' } });
  const client = new Client({ endpoints: servers.endpoints });
  t.after(() => Promise.all([client.close(), servers.stop()]));
  await addUsersAndEnableAuth(client, (name) => client.auth.addUser(name, PASSWORD));
  const callers = clientsOf(t, servers.member(0).address, await logInAndDeleteFormer(client));
  return { callers, revision: (await client.auth.status()).revision };
}

/**
 * Starts etcd or `quorate-etcd`. Returns test clients that authenticate with client certificates or JSON Web Tokens.
 */
export async function startWithCertificates(t: TestContext, command: readonly string[]): Promise<AuthServerProcess> {
  const ca = new TestCa(t);
  // Give the server's certificate the name "root". If the JSON gateway wrongly authenticated with that certificate,
  // every caller would become root, and the tests would notice.
  const server = ca.issue('root', 'server');
  const secret = 'the secret that signs the tokens';
  const [plain = '', secure = ''] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
  const flags = {
    'listen-client-urls': `http://${plain},https://${secure}`,
    'advertise-client-urls': `http://${plain}`,
    'cert-file': server.certFile,
    'key-file': server.keyFile,
    'trusted-ca-file': ca.caFile,
    'client-cert-auth': 'true',
    'auth-token': `jwt,sign-method=HS256,priv-key=${ca.write('secret', secret)}`,
  };

  const servers = await EtcdServers.create({ command, flags });
  const client = new Client({ endpoints: [plain] });
  t.after(() => Promise.all([client.close(), servers.stop()]));
  servers.run(0);
  await storeOf(client).kv.get('ready', { deadlineMs: 60_000 });

  await addUsersAndEnableAuth(client, (name) => client.call(AUTH.UserAdd, { name, options: { noPassword: true } }));
  const { revision } = await client.auth.status();

  const jwt = new Jwt({ method: 'HS256', publicKey: undefined, privateKey: Buffer.from(secret), ttlMs: 3_600_000 });
  const byJwt = (at: number): ProtocolClients =>
    new ProtocolClients(t, { address: plain, token: jwt.issue('root', at) ?? assert.fail() });
  const byCertificate = (user: string): ProtocolClients => {
    const { cert, key } = ca.issue(user, 'client');
    return new ProtocolClients(t, { address: secure, tls: { ca: ca.pair.cert, cert, key } });
  };

  const callers: ClientsByCaller = new Map([
    ['certificate of reader', byCertificate('reader')],
    ['certificate of writer', byCertificate('writer')],
    ['JWT of root', byJwt(revision)],
    ['old JWT of root', byJwt(revision - 1)],
  ]);
  return { callers, revision };
}
