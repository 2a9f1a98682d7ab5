/** Tests which tokens a cluster accepts: its own, and JSON Web Tokens that are meant for it. */

import assert from 'node:assert/strict';
import { createHmac } from 'node:crypto';
import { describe, it } from 'node:test';
import { Client } from '@quorate/client';
import type { Member } from '@quorate/member';
import { SERVICES } from '@quorate/proto';
import { type AuthState, NO_AUTH, PROVISIONAL_KEY_BYTES } from '@quorate/state-machine';
import { storeOf } from '@quorate/testkit/common/store-of';
import { CHEAP_HASH, PASSWORD, setUpAuth } from '@quorate/testkit/servers/auth-server';
import { quorate } from '@quorate/testkit/servers/command-line';
import { assertEtcdError, bytes, call, runEtcd, until, WatchCall } from '@quorate/testkit/servers/server';
import { Jwt, type JwtOptions } from '../../src/auth/jwt.js';
import { SignedTokens } from '../../src/auth/signed-tokens.js';

const AUTH = SERVICES['etcdserverpb.Auth'];
const KV = SERVICES['etcdserverpb.KV'];

const tokensOf = (clusterId: number): SignedTokens =>
  new SignedTokens(
    1000,
    () => clusterId,
    () => 5000,
  );

function backupAt(executor: Member['executor']): Buffer {
  const snapshot = executor.snapshot();
  const pieces: Uint8Array[] = [];
  for (let piece = snapshot.next(); piece !== undefined; piece = snapshot.next()) pieces.push(piece.slice());
  return Buffer.concat(pieces);
}

describe('tokens signed by the cluster', () => {
  const anna = { name: 'anna', passwordHash: 'x', passwordRevision: 2, roles: [] };
  const auth: AuthState = { ...NO_AUTH, isEnabled: true, tokenKey: Uint8Array.of(7), users: new Map([['anna', anna]]) };

  it('a token is rejected by another cluster that has the same signing key', () => {
    const token = tokensOf(1).issue(auth, 'anna');
    assert.deepEqual([tokensOf(1).userOf(auth, token), tokensOf(2).userOf(auth, token)], ['anna', undefined]);
  });

  it('no token is valid under the key that separately restored members take from their backup file', () => {
    const restored = { ...auth, tokenKey: new Uint8Array(PROVISIONAL_KEY_BYTES) };
    assert.equal(tokensOf(1).userOf(restored, tokensOf(1).issue(restored, 'anna')), undefined);
  });

  it('a backup does not contain the key that signs tokens', async (t) => {
    const server = await runEtcd(t);
    await setUpAuth(server);
    const { executor } = server.member;
    const backup = backupAt(executor);
    const key = Buffer.from(executor.rights().auth.tokenKey);
    assert.deepEqual([backup.includes(CHEAP_HASH), backup.includes(key)], [true, false]);
  });

  it('two backups of the same state are identical when authentication is enabled', async (t) => {
    const server = await runEtcd(t);
    await setUpAuth(server);
    assert.ok(backupAt(server.member.executor).equals(backupAt(server.member.executor)));
  });

  it('`quorate auth rotate-key` invalidates existing tokens', async (t) => {
    const server = await runEtcd(t);
    const rotate = (...more: readonly string[]) => quorate(['auth', 'rotate-key', '-e', server.address, ...more]);
    assert.match((await rotate()).err, /authentication is disabled/u);
    const { reader, writer } = await setUpAuth(server);
    const watching = new WatchCall(server, { token: reader });
    watching.create({ key: bytes('mine') });
    await watching.next();
    const client = new Client({ endpoints: [server.address], auth: { user: 'reader', password: PASSWORD } });
    t.after(() => client.close());
    const resumed = storeOf(client).watch({ key: 'mine' })[Symbol.asyncIterator]().next();
    await until(() => server.member.metrics().watchers === 2, 'both watches are open');
    assert.match((await rotate('--user', `writer:${PASSWORD}`)).err, /permission denied/u);
    const rotated = await rotate('--user', `root:${PASSWORD}`);
    assert.equal(rotated.code, 0, rotated.err);
    const { user, outcome } = server.entries.at(-1) ?? assert.fail();
    assert.deepEqual([user, outcome], ['root', 'ok']);
    const put = { key: bytes('mine') };
    await assertEtcdError(call(server, KV.Put, put, { token: writer }), 'InvalidAuthToken');
    await assertEtcdError(call(server, KV.Put, put), 'UserEmpty');
    const { token } = await call(server, AUTH.Authenticate, { name: 'writer', password: PASSWORD });
    await call(server, KV.Put, put, { token });
    const { canceled, events } = await watching.next();
    assert.deepEqual([canceled, events], [true, []]);
    assert.equal((await resumed).done, false);
    watching.stream.cancel();
  });
});

describe('JSON Web Tokens', () => {
  const secret = Buffer.alloc(32, 's');
  const options: JwtOptions = { method: 'HS256', publicKey: secret, privateKey: undefined, ttlMs: 60_000 };

  function isAccepted(jwt: Jwt, claims: object, header: object = {}): boolean {
    const parts = [
      { alg: 'HS256', ...header },
      { username: 'anna', revision: 5, exp: Date.now() / 1000 + 60, ...claims },
    ];
    const text = parts.map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.');
    return jwt.read(`${text}.${createHmac('sha256', secret).update(text).digest('base64url')}`) !== undefined;
  }

  it('a token is accepted only if its audience matches the configuration', () => {
    const audiences = [undefined, 'store', ['other', 'store'], 'other', [], [null]];
    const acceptedBy = (jwt: Jwt): unknown[] => audiences.filter((aud) => isAccepted(jwt, { aud }));
    assert.deepEqual(acceptedBy(new Jwt(options)), [undefined]);
    const named = new Jwt({ ...options, audience: 'store' });
    assert.deepEqual(acceptedBy(named), ['store', ['other', 'store']]);
    assert.equal(named.read(named.issue('anna', 5) ?? '')?.username, 'anna');
  });

  it('a token is rejected if it has trailing non-base64 characters', () => {
    const jwt = new Jwt(options);
    const token = jwt.issue('anna', 5) ?? '';
    assert.deepEqual([jwt.read(`${token}=`)?.username, jwt.read(`${token}!!`)], ['anna', undefined]);
  });

  it('a token is rejected if it has a `crit` header', () => {
    assert.equal(isAccepted(new Jwt(options), {}, { crit: ['scope'], scope: 'read' }), false);
  });

  it('a token is rejected by a cluster that did not issue it', () => {
    const [here, there] = [new Jwt(options, () => 1), new Jwt(options, () => 2)];
    const token = here.issue('anna', 5) ?? '';
    assert.deepEqual([here.read(token)?.username, there.read(token)], ['anna', undefined]);
  });

  it('an HMAC secret must be at least 32 bytes long', () => {
    assert.throws(() => new Jwt({ ...options, publicKey: secret.subarray(1) }), /at least 32 bytes, but got 31/u);
  });
});
