/** Tests user authentication in the HTTP API and the components behind it. */
import assert from 'node:assert/strict';
import { constants, createHmac, generateKeyPairSync, sign } from 'node:crypto';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { describe, it, test } from 'node:test';
import { nodePlatform } from '@quorate/io/node';
import { SERVICES } from '@quorate/proto';
import { StateMachine, SYSTEM } from '@quorate/state-machine';
import { PASSWORD, setUpAuth } from '@quorate/testkit/servers/auth-server';
import { quorate } from '@quorate/testkit/servers/command-line';
import { call, runEtcd, until } from '@quorate/testkit/servers/server';
import { AuditLog } from '../../src/auth/audit.js';
import { describeInFull, fieldsOf } from '../../src/auth/audit-about.js';
import { CALLER_DEFAULTS, Callers } from '../../src/auth/callers.js';
import { FailedLogins } from '../../src/auth/failed-logins.js';
import { Jwt } from '../../src/auth/jwt.js';
import { SignedTokens } from '../../src/auth/signed-tokens.js';

const basic = (user: string, password = PASSWORD): string =>
  `Basic ${Buffer.from(`${user}:${password}`).toString('base64')}`;

test("the HTTP API enforces each caller's permissions", async (t) => {
  const server = await runEtcd(t, { isAudited: true });
  const tokens = await setUpAuth(server);
  const rows: readonly (readonly [call: string, authorization: string | undefined, status: number])[] = [
    ['GET /key/mine', undefined, 401],
    ['GET /key/mine', basic('reader', 'wrong password'), 401],
    ['GET /key/mine', 'Bearer invented', 401],
    ['GET /key/mine', basic('reader'), 200],
    ['GET /key/mine', tokens.reader, 200],
    ['GET /key/mine', basic('writer'), 403],
    ['GET /key/missing', basic('reader'), 403],
    ['PUT /key/mine', basic('reader'), 403],
    ['PUT /key/mine', basic('writer'), 403],
    ['PUT /key/mine', basic('root'), 200],
    ['POST /key', basic('writer'), 403],
    ['DELETE /key/mine', basic('outsider'), 403],
    ['DELETE /key/mine', tokens.writer, 200],
    ['GET /cluster/status', undefined, 401],
    ['GET /cluster/status', basic('outsider'), 200],
    ['GET /cluster/members', tokens.outsider, 200],
    ['POST /cluster/transfer-leadership', tokens.outsider, 403],
    ['DELETE /cluster/members/none', undefined, 401],
    ['GET /health', undefined, 200],
    ['GET /version', undefined, 200],
  ];
  for (const [given, authorization, status] of rows) {
    const [method = '', path = ''] = given.split(' ');
    const body = method === 'PUT' ? '{"value":"a secret"}' : method === 'POST' ? '{"key":"new","value":"1"}' : null;
    const response = await fetch(`http://${server.address}${path}`, {
      method,
      body,
      headers: authorization === undefined ? {} : { authorization },
    });
    assert.equal(response.status, status, `${given} by ${authorization}: ${await response.text()}`);
    if (status === 401) assert.match(response.headers.get('www-authenticate') ?? '', /^Basic/u);
  }
  const found = server.entries.find(({ call: one }) => one === 'PUT /key');
  assert.deepEqual([found?.user, found?.outcome], ['reader', 'HTTP 403']);
  assert.equal(JSON.stringify(server.entries).includes('a secret'), false);
});

test("a key's history shows who changed it and requires read permission", async (t) => {
  const server = await runEtcd(t);
  const tokens = await setUpAuth(server);
  const ask = async (path: string, authorization = tokens.reader): Promise<readonly [number, unknown]> => {
    const response = await fetch(`http://${server.address}/key/${path}`, { headers: { authorization } });
    const text = await response.text();
    return [response.status, text.startsWith('{') ? JSON.parse(text) : text];
  };
  const before = await ask('mine?history=true');
  const rewrite = { method: 'PUT', body: '{"value":"1"}', headers: { authorization: basic('root') } };
  assert.equal((await fetch(`http://${server.address}/key/mine`, rewrite)).status, 200);
  const [status, { changes }] = (await ask('mine?history=true')) as [number, { changes: Record<string, unknown>[] }];
  assert.equal(status, 200);
  const [newest, ...older] = changes;
  assert.deepEqual([newest?.['change'], newest?.['version'], newest?.['user']], ['put', older.length + 1, 'root']);
  assert.deepEqual(before, [200, { key: 'mine', changes: older }]);
  assert.equal((await ask('mine?history=true', tokens.writer))[0], 403);
  assert.equal((await ask('absent?history=true', basic('root')))[0], 404);
  assert.deepEqual(await ask('mine?history=false'), [200, { mine: '1' }]);
  assert.deepEqual(await ask('mine?history=all'), [400, '"history" must be true or false\n']);
});

test('the audit log omits values and passwords from requests', () => {
  const request = {
    key: Buffer.from('a'),
    value: Buffer.from('secret'),
    password: 'secret',
    success: [{ requestPut: { key: Buffer.from('b'), value: Buffer.from('secret') } }],
    lease: 7n,
    name: '',
  };
  assert.deepEqual(describeInFull(fieldsOf(request)), {
    key: 'a',
    success: [{ requestPut: { key: 'b' } }],
    lease: '7',
  });
  const put = { key: Buffer.from('a'), lease: 1n };
  assert.deepEqual(fieldsOf({ ...put, ignoreLease: true, change: 'ADD' }), { key: 'a', change: 'ADD' });
  assert.deepEqual(fieldsOf({ ...put, ignoreLease: false, change: 'SET' }), { key: 'a', lease: '1' });
});

/** Returns a store with the user anna. No password matches her password hash. */
function storeWithAnna(): StateMachine {
  const store = new StateMachine(nodePlatform);
  const changes = [
    { change: 'add-user', user: 'root', passwordHash: 'x' },
    { change: 'grant-role', user: 'root', role: 'root' },
    { change: 'add-user', user: 'anna', passwordHash: 'x' },
    { change: 'enable', tokenKey: Uint8Array.of(7) },
  ] as const;
  for (const change of changes) {
    store.apply({ operation: { kind: 'auth', ...change }, limits: undefined, author: SYSTEM });
  }
  return store;
}

describe('authentication tokens', () => {
  it('using a token extends its lifetime only on the member that handles the request', () => {
    let nowMs = 1_000_000;
    const { auth } = storeWithAnna();
    const [here, there] = [0, 1].map(
      () =>
        new SignedTokens(
          1000,
          () => 1,
          () => nowMs,
        ),
    ) as [SignedTokens, SignedTokens];
    const token = here.issue(auth, 'anna');
    for (let use = 0; use < 5; use += 1) {
      nowMs += 800;
      assert.equal(here.userOf(auth, token), 'anna');
    }
    assert.equal(there.userOf(auth, token), undefined);
    // A member that installs a snapshot replaces its signing key with an equal copy. Existing tokens must still work
    // afterwards.
    assert.equal(here.userOf({ ...auth, tokenKey: Uint8Array.from(auth.tokenKey) }, token), 'anna');
    nowMs += 1001;
    assert.equal(here.userOf(auth, token), undefined);
    assert.equal(here.userOf(auth, 'nonsense'), undefined);
    assert.equal(here.userOf({ ...auth, tokenKey: Uint8Array.of(8) }, here.issue(auth, 'anna')), undefined);
  });

  it('a token grants no privileges if its user name is empty', () => {
    const store = storeWithAnna();
    const secret = Buffer.from('a shared secret that is long enough');
    const jwt = { method: 'HS256', publicKey: undefined, privateKey: secret, ttlMs: 60_000 };
    const callers = new Callers(() => store, { ...CALLER_DEFAULTS, jwt });
    const token = new Jwt(jwt).issue('', store.auth.revision);
    const caller = callers.identify({ authorization: token, certificateName: undefined });
    assert.ok(typeof caller === 'object');
    const author = { user: caller.user, revision: store.auth.revision };
    assert.equal(store.refusalOf(author, { kind: 'root' }), 'user-empty');
    assert.equal(callers.identify({ authorization: undefined, certificateName: '' }), undefined);
  });
});

describe('JSON Web Tokens', () => {
  const pairs = {
    RS256: generateKeyPairSync('rsa', { modulusLength: 2048 }),
    PS384: generateKeyPairSync('rsa', { modulusLength: 2048 }),
    ES256: generateKeyPairSync('ec', { namedCurve: 'P-256' }),
    EdDSA: generateKeyPairSync('ed25519'),
  } as const;

  for (const [method, pair] of Object.entries(pairs)) {
    it(`a member needs only the public key to verify a token (${method})`, () => {
      const publicKey = Buffer.from(pair.publicKey.export({ type: 'spki', format: 'pem' }));
      const privateKey = Buffer.from(pair.privateKey.export({ type: 'pkcs8', format: 'pem' }));
      const issuer = new Jwt({ method, publicKey, privateKey, ttlMs: 60_000 });
      const verifier = new Jwt({ method, publicKey, privateKey: undefined, ttlMs: 60_000 });
      const token = issuer.issue('anna', 5) ?? '';
      assert.equal(verifier.read(token)?.username, 'anna');
      assert.equal(verifier.issue('anna', 5), undefined);
      const [, body = '', signature = ''] = token.split('.');
      const unsigned = Buffer.from('{"alg":"none"}').toString('base64url');
      for (const forged of [`${unsigned}.${body}.`, `${unsigned}.${body}.${signature}`, `${token}x`, '..']) {
        assert.equal(verifier.read(forged), undefined);
      }
      const ended = new Jwt({ method, publicKey, privateKey, ttlMs: -2000 });
      assert.equal(verifier.read(ended.issue('anna', 5) ?? ''), undefined);
    });
  }

  it('a token is rejected if it has expired, is not yet valid or has an invalid revision', () => {
    const secret = Buffer.from('a shared secret that is long enough');
    const jwt = new Jwt({ method: 'HS256', publicKey: secret, privateKey: undefined, ttlMs: 60_000 });
    const exp = Date.now() / 1000 + 60;
    const tokenOf = (claims: object): string => {
      const text = [{ alg: 'HS256' }, { username: 'anna', revision: 5, exp, ...claims }]
        .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
        .join('.');
      return `${text}.${createHmac('sha256', secret).update(text).digest('base64url')}`;
    };
    assert.equal(jwt.read(tokenOf({}))?.username, 'anna');
    for (const wrong of [{ revision: 9.5 }, { revision: 1e300 }, { revision: -1 }, { nbf: exp }, { exp: 1 }]) {
      assert.equal(jwt.read(tokenOf(wrong)), undefined, JSON.stringify(wrong));
    }
  });

  it('a token is accepted if its issuer used the maximum RSA-PSS salt length', () => {
    const { publicKey, privateKey: key } = pairs.PS384;
    const publicPem = Buffer.from(publicKey.export({ type: 'spki', format: 'pem' }));
    const jwt = new Jwt({ method: 'PS384', publicKey: publicPem, privateKey: undefined, ttlMs: 1 });
    const claims = { username: 'anna', revision: 5, exp: Date.now() / 1000 + 60 };
    const text = [{ alg: 'PS384' }, claims]
      .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
      .join('.');
    const padding = constants.RSA_PKCS1_PSS_PADDING;
    const salted = { key, padding, saltLength: constants.RSA_PSS_SALTLEN_MAX_SIGN };
    const signature = sign('sha384', Buffer.from(text), salted).toString('base64url');
    assert.equal(jwt.read(`${text}.${signature}`)?.username, 'anna');
  });

  it('the key type must match the signing method', () => {
    const publicKey = Buffer.from(pairs.ES256.publicKey.export({ type: 'spki', format: 'pem' }));
    const options = { publicKey, privateKey: undefined, ttlMs: 1 };
    assert.throws(() => new Jwt({ ...options, method: 'RS256' }), /requires a key of type rsa/u);
    assert.throws(() => new Jwt({ ...options, method: 'none' }), /unknown signing method none/u);
    assert.throws(() => new Jwt({ ...options, method: 'ES384' }), /curve secp384r1, but got prime256v1/u);
    // An empty key file must be rejected, because anybody could then forge a token.
    assert.throws(() => new Jwt({ ...options, publicKey: new Uint8Array(0), method: 'HS256' }), /requires a secret/u);
  });
});

test('failed logins trigger a backoff only for the same user and address', () => {
  let nowMs = 0;
  const failures = new FailedLogins(() => nowMs);
  const waits: number[] = [];
  for (let attempt = 0; attempt < 8; attempt += 1) {
    waits.push(failures.waitMs('root', '10.0.0.1'));
    failures.recordFailure('root', '10.0.0.1');
  }
  assert.deepEqual(waits, [0, 0, 0, 0, 0, 1000, 2000, 4000]);
  assert.equal(failures.waitMs('root', '10.0.0.2'), 0);
  assert.equal(failures.waitMs('anna', '10.0.0.1'), 0);
  nowMs += 8000;
  assert.equal(failures.waitMs('root', '10.0.0.1'), 0);
  failures.recordSuccess('root', '10.0.0.1');
  failures.recordFailure('root', '10.0.0.1');
  assert.equal(failures.waitMs('root', '10.0.0.1'), 0);
  for (let attempt = 0; attempt < 30; attempt += 1) failures.recordFailure(`user ${attempt}`, '10.0.0.1');
  // After many failed logins from one address, the server delays further logins from that address. It does not refuse
  // them, because innocent users may share the address.
  assert.deepEqual([failures.waitMs('root', '10.0.0.1'), failures.pauseMs('10.0.0.1')], [0, 1000]);
  assert.equal(failures.pauseMs('10.0.0.2'), 0);
});

describe('audit logging', () => {
  it('the number of lost entries is logged after a write to the audit file fails', async (t) => {
    const dir = mkdtempSync(path.join(tmpdir(), 'quorate-audit-'));
    t.after(() => rmSync(dir, { recursive: true }));
    const file = path.join(dir, 'audit.jsonl');
    const errors: Error[] = [];
    const audit = new AuditLog(file, (error) => errors.push(error));
    const record = (call: string): void => audit.record({ user: 'anna', address: 'a:1', call, outcome: 'ok' });
    record('one');
    await until(() => readFileSync(file, 'utf8').includes('one'));
    rmSync(file);
    mkdirSync(file);
    record('two');
    await until(() => audit.linesLost === 1);
    record('three');
    await until(() => audit.linesLost === 2);
    rmSync(file, { recursive: true });
    record('four');
    await until(() => existsSync(file) && readFileSync(file, 'utf8').includes('four'));
    const lines = readFileSync(file, 'utf8')
      .split('\n')
      .filter((line) => line !== '');
    assert.deepEqual(
      lines
        .map((line) => JSON.parse(line) as { lostLines?: number; call?: string })
        .map(({ lostLines, call }) => lostLines ?? call),
      [2, 'four'],
    );
    assert.equal(errors.length, 1);
    record('five');
    await audit.close();
    assert.match(readFileSync(file, 'utf8'), /five/u);
    assert.throws(() => new AuditLog(path.join(dir, 'missing', 'audit.jsonl'), () => {}), /ENOENT/u);
  });

  it('the audit entry for a transaction lists its write but not its reads', async (t) => {
    const server = await runEtcd(t, { isAudited: true });
    const key = Buffer.from([0xff, 0xfe]);
    const reads = Array.from({ length: 110 }, () => ({ requestRange: { key } }));
    await call(server, SERVICES['etcdserverpb.KV'].Txn, { success: [...reads, { requestPut: { key } }] });
    await call(server, SERVICES['etcdserverpb.KV'].Txn, { success: reads });
    assert.deepEqual(
      server.entries.map(({ about }) => about),
      [{ success: [{ requestPut: { key: { base64: '//4=' } } }] }],
    );
  });
});

test('`auth enable` explains how to use client certificates when root has no password', async (t) => {
  const { address } = await runEtcd(t);
  await quorate(['user', 'add', 'root', '--no-password', '-e', address]);
  assert.match((await quorate(['auth', 'enable', '-e', address])).out, /_CLIENT_CERT_AUTH.*\n.*QUORATE_JOIN_TOKEN/u);
});
