/**
 * Compares the responses and audit lines of every way in, for each kind of caller and call, with the tables in
 * ways-in/. Released clients and readers of the audit log rely on them. REWRITE=1 writes the tables anew: read the diff
 * before you commit it.
 */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { text } from 'node:stream/consumers';
import { type TestContext, test } from 'node:test';
import { type AnyMethod, SERVICES } from '@quorate/proto';
import { TestCa } from '@quorate/testkit';
import { sendRequest } from '@quorate/testkit/processes/http-call';
import { PASSWORD } from '@quorate/testkit/servers/auth-server';
import { PageClient, runPage } from '@quorate/testkit/servers/page-calls';
import { ProtocolClients, type TestLogin } from '@quorate/testkit/servers/protocol-clients';
import { bytes, yieldEventLoop } from '@quorate/testkit/servers/server';
import { type AuditEntry, AuditLog } from '../../src/auth/audit.js';
import { Jwt } from '../../src/auth/jwt.js';

const KV = SERVICES['etcdserverpb.KV'];
const USERS = { anna: { k: 'readwrite' }, ben: {} } as const;

interface Caller {
  readonly token?: string;
  /** The name in the caller's client certificate. */
  readonly certified?: string;
  /** The password with which the caller tries to log in as anna. */
  readonly password?: string;
}

type Ask = readonly [name: string, send: () => Promise<string>];

const basic = (name: string, password: string): string => `Basic ${btoa(`${name}:${password}`)}`;

async function shown(asked: ReturnType<typeof sendRequest>): Promise<string> {
  const response = await asked;
  const { statusCode = 0, headers: got } = response;
  const body = statusCode < 300 ? '' : (await text(response)).trim();
  response.destroy();
  const hints = ['www-authenticate', 'retry-after'].filter((name) => name in got);
  return [statusCode, ...hints, body].join(' ').trim();
}

function callsOf(t: TestContext, login: TestLogin, password: string): readonly Ask[] {
  const { address, token, tls } = login;
  const clients = new ProtocolClients(t, login);
  const origin = `${tls ? 'https' : 'http'}://${address}`;
  const headers = token === undefined ? {} : { authorization: token };
  const etcd = (method: AnyMethod, request: object): Ask[] => [
    [`gRPC ${method.name}`, () => clients.grpc({ method, request, allowedCallers: [] })],
    [`JSON ${method.name}`, () => clients.gateway({ method, request, allowedCallers: [] })],
  ];
  const http = (method: string, path: string, body?: object): Ask => [
    `HTTP ${method} ${path}`,
    () => shown(sendRequest(origin + path, { ...tls, method, headers }, JSON.stringify(body))),
  ];
  const page = (name: string, given: object): Ask => [
    `page ${name}`,
    () => shown(new PageClient(`${origin}/ui/`, headers, tls).open('POST', `api/1/${name}`, JSON.stringify(given))),
  ];
  const key = bytes('k');
  return [
    ...etcd(KV.Range, { key }),
    http('GET', '/key/k'),
    page('keys/get', { key: 'k' }),
    ...etcd(KV.Put, { key }),
    http('PUT', '/key/k', { value: 'v' }),
    page('keys/put', { key: 'k2', value: 'v', ifRevision: 0 }),
    ...etcd(SERVICES['etcdserverpb.Watch'].Watch, { createRequest: { key } }),
    ...etcd(SERVICES['etcdserverpb.Maintenance'].Snapshot, {}),
    page('stream', {}),
    ...etcd(SERVICES['etcdserverpb.Auth'].RoleDelete, { role: 'none' }),
    http('DELETE', '/cluster/members/none'),
    page('members/remove', { id: 'none' }),
    ...etcd(SERVICES['etcdserverpb.Auth'].Authenticate, { name: 'anna', password }),
    page('login', { name: 'anna', password }),
    http('GET', '/cluster/members'),
    http('GET', '/livez'),
  ];
}

async function start(t: TestContext, hasUsers: boolean, envOf: (ca: TestCa) => Record<string, string> = () => ({})) {
  const ca = new TestCa(t);
  const { certFile, keyFile } = ca.issue('node', 'server');
  const env = {
    QUORATE_TLS_CERT_FILE: certFile,
    QUORATE_TLS_KEY_FILE: keyFile,
    QUORATE_TLS_CA_FILE: ca.caFile,
    QUORATE_TLS_CLIENT_CERT_AUTH: 'true',
    QUORATE_TLS_PLAIN: 'allowed',
    QUORATE_AUDIT_LOG: ca.write('audit.jsonl', ''),
    ...envOf(ca),
  };
  const lines: string[] = [];
  t.mock.method(AuditLog.prototype, 'record', (entry: AuditEntry, isRefusal = false) => {
    const steady = { ...entry, address: entry.address.replace(/:\d+$/, ''), revision: entry.revision && 'N' };
    lines.push(`    ${isRefusal ? 'refusal' : 'entry'} ${JSON.stringify(steady)}`);
  });
  const { address, store, page, close } = await runPage(t, { env, ...(hasUsers && { users: USERS }) });
  await store.kv.put('k', 'v');
  const callsAs = ({ token, certified, password = PASSWORD }: Caller): readonly Ask[] => {
    const pair = certified === undefined ? undefined : ca.issue(certified, 'client');
    const tls = pair && { ca: ca.pair.cert, cert: pair.cert, key: pair.key };
    return callsOf(t, { address, ...(token && { token }), ...(tls && { tls }) }, password);
  };
  return {
    store,
    tokenOf: async (name: string) => `Bearer ${(await page.call('login', { name, password: PASSWORD })).token}`,
    /** Stops the clock of the rate limits, and makes the one request that they allow. */
    exhaust: async (caller: Caller) => {
      const nowMs = Math.ceil(performance.now());
      t.mock.method(performance, 'now', () => nowMs);
      await callsAs(caller)[0]?.[1]();
    },
    check: async (name: string, callers: Readonly<Record<string, Caller>>) => {
      const table: string[] = [];
      lines.length = 0;
      for (const [who, caller] of Object.entries(callers)) {
        await store.kv.delete('k2');
        table.push(`# ${who}`);
        for (const [call, send] of callsAs(caller)) {
          const response = await send();
          // The page records a refusal after it has responded.
          await yieldEventLoop(3);
          table.push(`${call}: ${response}`, ...lines.splice(0));
        }
        table.push('');
      }
      // The server must stop before its certificate is removed.
      await close();
      const file = new URL(`../../../test/auth/ways-in/${name}.txt`, import.meta.url);
      if (process.env['REWRITE'] === '1') writeFileSync(file, table.join('\n'));
      const expected = readFileSync(file, 'utf8').split('\n');
      assert.deepEqual(table, expected);
    },
  };
}

test('every API produces the expected response and audit entries when authentication is disabled', async (t) => {
  const { check } = await start(t, false);
  await check('users-off', {
    'no credentials': {},
    'a bad token': { token: 'Bearer a.b' },
    'a certificate': { certified: 'anna' },
  });
});

test('every API produces the expected response and audit entries when authentication is enabled', async (t) => {
  const { check, tokenOf } = await start(t, true);
  await check('users-on', {
    'no credentials': {},
    'a wrong password': { token: basic('anna', 'wrong'), password: 'wrong' },
    'the right password': { token: basic('anna', PASSWORD) },
    'a bad token': { token: 'Bearer a.b' },
    'the certificate of a user': { certified: 'anna' },
    'the certificate of no user': { certified: 'nobody' },
    'a user with the permission': { token: await tokenOf('anna') },
    'a user without the permission': { token: await tokenOf('ben') },
    root: { token: await tokenOf('root') },
  });
});

test('every API produces the expected response and audit entries for an expired or stale token', async (t) => {
  const secret = 'the secret that signs the tokens';
  const { check, store } = await start(t, true, (ca) => ({
    QUORATE_AUTH_TOKEN: `jwt,sign-method=HS256,priv-key=${ca.write('secret', secret)}`,
  }));
  const keys = { method: 'HS256', publicKey: undefined, privateKey: Buffer.from(secret) };
  const { revision } = store.executor.rights().auth;
  const jwt = (ttlMs: number, at: number): Caller => ({
    token: `Bearer ${new Jwt({ ...keys, ttlMs }).issue('root', at)}`,
  });
  await check('old-tokens', {
    'an expired token of root': jwt(-3_600_000, revision),
    'a token of root from before a change of users': jwt(3_600_000, revision - 1),
  });
});

test('every API produces the expected response and audit entries when a user exceeds the rate limit', async (t) => {
  const { check, exhaust } = await start(t, true, () => ({ QUORATE_USER_REQUESTS_PER_SECOND: '1' }));
  await exhaust({ certified: 'anna' });
  await check('user-limit', {
    'a password that is not verified yet': { token: basic('anna', PASSWORD) },
    'a certificate': { certified: 'anna' },
  });
});

test('every API produces the expected response and audit entries when an address exceeds the rate limit', async (t) => {
  const { check, exhaust } = await start(t, true, () => ({ QUORATE_ADDRESS_REQUESTS_PER_SECOND: '1' }));
  await exhaust({});
  await check('address-limit', { 'no credentials': {}, root: { certified: 'root' } });
});
