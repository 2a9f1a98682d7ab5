/** The audit log names what was executed, however the request was written, and a refused request gets a short line. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { type TestContext, test } from 'node:test';
import { SERVICES } from '@quorate/proto';
import { setUpAuth } from '@quorate/testkit/servers/auth-server';
import { FakeMember } from '@quorate/testkit/servers/fake-member';
import { bytes, call, postJson, type RunningEtcd, runEtcd } from '@quorate/testkit/servers/server';
import { type AuditEntry, AuditLog } from '../../src/auth/audit.js';
import { Callers, EMPTY_PERMISSIONS } from '../../src/auth/callers.js';
import { RequestLimits } from '../../src/auth/request-limits.js';
import { HttpApi } from '../../src/http-api/api.js';

const { Put, Txn } = SERVICES['etcdserverpb.KV'];
const ELECTION = SERVICES['v3electionpb.Election'];

const LIMITS = { keyBytesMax: 100, valueBytesMax: 100, keysMax: 100 };

const runAudited = (t: TestContext): Promise<RunningEtcd> => runEtcd(t, { isAudited: true });
const put = (key: string): { requestPut: { key: Uint8Array } } => ({ requestPut: { key: bytes(key) } });
const logged = (key: string): object => ({ requestPut: { key } });

/** An HTTP API without sockets, and the entries that it records. */
function httpApi(): {
  readonly entries: readonly AuditEntry[];
  readonly send: (method: string, path: string, body?: string) => Promise<number>;
} {
  const entries: AuditEntry[] = [];
  const audit = { record: (entry: AuditEntry) => void entries.push(entry) };
  const api = new HttpApi(new FakeMember(), { limits: LIMITS, version: {}, audit });
  const headers = { accept: 'application/json' };
  return {
    entries,
    send: async (method, path, body = '') =>
      (await api.handle({ method, path, headers, body: Buffer.from(body) })).status,
  };
}

test('POST /key is audited with the key that was actually written', async () => {
  const { entries, send } = httpApi();
  const bodies = [
    `{"key":"deep","name":${'['.repeat(9000)}${']'.repeat(9000)}}`,
    '{"key":"decoy","KEY":"real"}',
    '{"Key":"upper","Value":"a secret"}',
    '{"key":"followed"} by text',
  ];
  for (const body of bodies) assert.equal(await send('POST', '/key', body), 201);
  assert.deepEqual(
    entries.map(({ about, outcome }) => [about, outcome]),
    ['deep', 'real', 'upper', 'followed'].map((key) => [{ key }, 'ok']),
  );
});

test('the audit entry for a join or a removal identifies the affected member', async () => {
  const { entries, send } = httpApi();
  const join = { follower_id: 'newcomer', follower_addr: 'b:21001', instance: 'secret', name: 'decoy' };
  assert.equal(await send('POST', '/register-follower', JSON.stringify(join)), 200);
  assert.equal(await send('DELETE', '/cluster/members/newcomer'), 200);
  assert.equal(await send('POST', '/nothing', '{"key":"decoy"}'), 404);
  assert.deepEqual(
    entries.map(({ about }) => about),
    [{ name: 'newcomer', peerAddress: 'b:21001' }, { ID: '2' }],
  );
});

test('the per-address rate limit applies to unauthenticated join requests', async () => {
  const requestLimits = new RequestLimits(
    new Callers(() => EMPTY_PERMISSIONS),
    { perUser: undefined, perAddress: 1 },
    () => 0,
  );
  const api = new HttpApi(new FakeMember(), { limits: LIMITS, version: {}, requestLimits });
  const join = { method: 'POST', path: '/register-follower', headers: { accept: 'application/json' }, body: undefined };
  assert.equal((await api.handle(join)).status, 400);
  const { status, body } = await api.handle(join);
  assert.deepEqual([status, JSON.parse(body)], [429, { error: 'busy', message: 'too many requests' }]);
});

test("a transaction's audit entry lists exactly the writes that ran", async (t) => {
  const server = await runAudited(t);
  const keys = Array.from({ length: 120 }, (_, index) => `key/${index}`);
  await call(server, Txn, { success: keys.map(put), failure: [put('decoy')] });
  const compare = [{ key: bytes('missing'), target: 'VERSION', result: 'GREATER' }] as const;
  const reads = { requestTxn: { success: [{ requestRange: { key: bytes('a') } }] } };
  const nested = { requestTxn: { compare, success: [put('decoy')], failure: [put('real')] } };
  await call(server, Txn, { success: [reads, nested] });
  const long = 'x'.repeat(1024);
  await call(server, Put, { key: bytes(`${long}end`) });
  assert.deepEqual(
    server.entries.map(({ about }) => about),
    [
      { success: keys.map(logged) },
      { success: [{ requestTxn: { failure: [logged('real')] } }] },
      { key: { start: long, bytes: 1027, sha256: createHash('sha256').update(`${long}end`).digest('hex') } },
    ],
  );
});

test('locks, elections and leases are audited with their server-assigned keys and IDs', async (t) => {
  const server = await runAudited(t);
  const { ID: lease } = await call(server, SERVICES['etcdserverpb.Lease'].LeaseGrant, { TTL: 60 });
  await call(server, SERVICES['v3lockpb.Lock'].Lock, { name: bytes('lock'), lease });
  const { leader } = await call(server, ELECTION.Campaign, { name: bytes('vote'), lease, value: bytes('a secret') });
  await call(server, ELECTION.Proclaim, { leader, value: bytes('a secret') });
  await call(server, ELECTION.Resign, { leader });
  const ofName = (name: string): object => ({ name, key: `${name}/${lease.toString(16)}`, lease: String(lease) });
  assert.deepEqual(
    server.entries.map(({ about }) => about),
    [
      { ID: String(lease), TTL: 60 },
      ofName('lock'),
      ofName('vote'),
      { leader: ofName('vote') },
      { leader: ofName('vote') },
    ],
  );
});

test('denied election reads are audited', async (t) => {
  const server = await runAudited(t);
  const { outsider } = await setUpAuth(server);
  const before = server.entries.length;
  await assert.rejects(call(server, ELECTION.Leader, { name: bytes('vote') }, { token: outsider }));
  const init = { method: 'POST', body: JSON.stringify({ name: btoa('vote') }), headers: { authorization: outsider } };
  await (await fetch(`http://${server.address}/v3/election/observe`, init)).text();
  assert.deepEqual(
    server.entries.slice(before).map(({ user, call: name, about, outcome }) => [user, name, about, outcome]),
    ['Leader', 'Observe'].map((name) => ['outsider', name, { name: 'vote' }, 'etcdserver: permission denied']),
  );
});

test('a large rejected request produces a short audit entry', async (t) => {
  const server = await runAudited(t);
  const { outsider } = await setUpAuth(server);
  const before = server.entries.length;
  const puts = Array.from({ length: 100 }, (_, index) => put(String(index).padEnd(1000, '\x01')));
  for (const metadata of [{}, { token: outsider }]) {
    await assert.rejects(call(server, Txn, { success: puts }, metadata));
    await assert.rejects(call(server, Txn, { success: [...puts, ...puts] }, metadata));
  }
  await postJson(server, '/v3/cluster/member/add', { peerURLs: Array.from({ length: 100 }, () => 'x'.repeat(1000)) });
  await postJson(server, '/register-follower', { name: ['x'.repeat(1000)] }, { accept: 'application/json' });
  const entries = server.entries.slice(before);
  assert.equal(entries.length, 6);
  for (const entry of entries) assert.ok(JSON.stringify(entry).length < 4096, entry.call);
  assert.equal(entries.at(-1)?.about, undefined);
});

test('an audit entry that cannot be serialized is counted as lost', () => {
  const audit = new AuditLog(() => assert.fail('nothing is written'), assert.ifError);
  audit.record({ user: 'anna', address: 'a:1', call: 'Put', about: { lease: 1n }, outcome: 'ok' });
  assert.equal(audit.linesLost, 1);
});
