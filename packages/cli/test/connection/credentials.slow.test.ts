/** Tests that credentials are not leaked, overwritten or accepted beyond their scope. */
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { Client } from '@quorate/client';
import { makeCertificate } from '@quorate/io/tls';
import { SERVICES } from '@quorate/proto';
import { Admission, JOIN_TOKEN_HEADER, statusTokenOf } from '@quorate/server/internal';
import { PASSWORD, setUpAuth } from '@quorate/testkit/servers/auth-server';
import { quorate } from '@quorate/testkit/servers/command-line';
import { bytes, call, postJson, runEtcd, WatchCall } from '@quorate/testkit/servers/server';
import { copyUsers } from '../../src/migrate/users.js';

const { Authenticate } = SERVICES['etcdserverpb.Auth'];

test('certificate renewal skips certificates that were issued by another CA', async (t) => {
  const dir = mkdtempSync(path.join(tmpdir(), 'quorate-certificates-'));
  t.after(() => rmSync(dir, { recursive: true }));
  const read = (name: string): string => readFileSync(path.join(dir, name), 'utf8');
  await quorate(['certificates', 'a', '--dir', dir, '--host', 'kv.test', '--days', '30']);
  const own = { cert: read('ca.crt'), key: read('ca.key') };
  for (const commonName of ['anna', 'foreign', 'client']) {
    const { cert } = makeCertificate(
      { commonName, use: 'client', hosts: ['b.test'], days: 40 },
      commonName === 'anna' ? own : undefined,
    );
    writeFileSync(path.join(dir, `${commonName}.crt`), cert);
  }
  const root = read('client.crt');
  const { members, clients, hosts, days } = JSON.parse((await quorate(['certificates', '--dir', dir, '--json'])).out);
  assert.deepEqual([members, clients, hosts.at(-1), days, read('client.crt')], [['a'], ['anna'], 'kv.test', 30, root]);
});

test('the token that members use for status requests does not authorize other requests', () => {
  const headers = { [JOIN_TOKEN_HEADER]: statusTokenOf('secret') };
  const admits = (method: string, url: string): boolean =>
    new Admission({ token: 'secret' }).isProven({ method, path: url, headers } as never);
  assert.deepEqual(
    [admits('GET', '/cluster/status'), admits('GET', '/cluster/members'), admits('POST', '/register-follower')],
    [true, false, false],
  );
});

const isRefused = async (stream: WatchCall): Promise<boolean> => {
  stream.create({ key: bytes('mine') });
  return (await stream.next()).canceled;
};

test('a password change cancels only the watches that were authenticated with the old password', async (t) => {
  const server = await runEtcd(t);
  const { reader, root } = await setUpAuth(server);
  const old = new WatchCall(server, { token: reader });
  assert.equal(await isRefused(old), false);
  const login = { name: 'reader', password: 'another password' };
  await postJson(server, '/v3/auth/user/changepw', login, { authorization: root });
  assert.equal(await isRefused(old), true);
  const fresh = new WatchCall(server, { token: (await call(server, Authenticate, login)).token });
  assert.equal(await isRefused(fresh), false);
  await server.member.kv.put('mine', '1');
  assert.deepEqual([(await old.next()).canceled, (await fresh.next()).events.length], [true, 1]);
});

test('the audit log does not record unknown user names from failed logins', async (t) => {
  const server = await runEtcd(t, { isAudited: true });
  const { reader, root } = await setUpAuth(server);
  await assert.rejects(call(server, Authenticate, { name: 'secret' }));
  await postJson(server, '/v3/kv/range', { key: 'YQ==' }, { authorization: `Basic ${btoa('secret:')}` });
  assert.doesNotMatch(JSON.stringify(server.entries), /secret/u);
  for (const authorization of [reader, root]) {
    const init = { method: 'POST', body: '{}', headers: { authorization } };
    await (await fetch(`http://${server.address}/v3/maintenance/snapshot`, init)).text();
  }
  assert.deepEqual(
    server.entries.filter(({ outcome }) => outcome === 'begun').map(({ user }) => user),
    ['root'],
  );
});

test('migrating users from a Quorate cluster causes no failed logins on that cluster', async (t) => {
  const [from, to] = [await runEtcd(t, { isAudited: true }), await runEtcd(t)];
  await setUpAuth(from);
  const source = new Client({ endpoints: [from.address], auth: { user: 'root', password: PASSWORD } });
  const target = new Client({ endpoints: [to.address] });
  t.after(() => Promise.all([source.close(), target.close()]));
  await copyUsers(source, target, () => {});
  assert.doesNotMatch(JSON.stringify(from.entries), /authentication failed/u);
});
