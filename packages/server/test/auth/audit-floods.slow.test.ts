/** Neither refused calls nor long lines keep an executed write out of the audit log. */
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import { type MessageInit, SERVICES, type TxnRequest } from '@quorate/proto';
import { SYSTEM } from '@quorate/state-machine';
import { waitUntil } from '@quorate/testkit';
import { CHEAP_HASH, PASSWORD, setUpAuth } from '@quorate/testkit/servers/auth-server';
import { bytes, call, executorWith, runEtcd, WatchCall } from '@quorate/testkit/servers/server';
import { type AuditEntry, AuditLog } from '../../src/auth/audit.js';
import { fieldsOf } from '../../src/auth/audit-about.js';

const { Put, Txn } = SERVICES['etcdserverpb.KV'];

/** This description alone exceeds the capacity for reservations. */
const LONG = { key: 'x'.repeat(5 * 1024 * 1024) };

type Line = Partial<AuditEntry> & { readonly omittedRefusals?: number };

function openLog(t: TestContext): { readonly auditLog: AuditLog; readonly lines: () => Promise<readonly Line[]> } {
  const dir = mkdtempSync(path.join(tmpdir(), 'quorate-audit-'));
  t.after(() => rmSync(dir, { recursive: true }));
  const file = path.join(dir, 'audit.jsonl');
  const auditLog = new AuditLog(file, assert.ifError);
  const lines = async (): Promise<readonly Line[]> => {
    await auditLog.close();
    return readFileSync(file, 'utf8')
      .split('\n')
      .filter(Boolean)
      .map((line) => JSON.parse(line) as Line);
  };
  return { auditLog, lines };
}

test("a flood of denied anonymous requests does not crowd a user's denied request out of the audit log", async (t) => {
  const { auditLog, lines } = openLog(t);
  const server = await runEtcd(t, { auditLog });
  const { outsider } = await setUpAuth(server);
  const watching = new WatchCall(server);
  for (let sent = 0; sent < 300; sent++) watching.create({ key: bytes('k'.repeat(1000)) });
  for (let answered = 0; answered < 300; answered++) await watching.next();
  await assert.rejects(call(server, Put, { key: bytes('secret') }, { token: outsider }));
  const all = await lines();
  const written = all.filter((line) => line.call === 'Watch').length;
  assert.ok(written > 100 && written < 128, `${written} lines`);
  assert.equal(all.at(-2)?.user, 'outsider');
  assert.deepEqual([all.at(-1)?.address, all.at(-1)?.omittedRefusals], ['127.0.0.1', 300 - written]);
});

const same = (bytes: Buffer): Buffer => bytes;

/** JSON takes six characters for each byte of these keys, so that one line exceeds the capacity for reservations. */
function longTxn(name: string): MessageInit<TxnRequest> {
  const success = Array.from({ length: 8 }, (_, part) => ({
    requestTxn: {
      success: Array.from({ length: 100 }, (_, index) => ({
        requestPut: { key: bytes(`${name}/${part}/${index}`.padEnd(1000, '\x01')) },
      })),
    },
  }));
  return { success };
}

test('concurrent writes with large audit entries are all applied and audited', async (t) => {
  const { auditLog, lines } = openLog(t);
  const server = await runEtcd(t, { auditLog });
  const names = Array.from('abcdef');
  await Promise.all(names.map((name) => call(server, Txn, longTxn(name))));
  assert.deepEqual(
    (await lines()).map(({ revision }) => revision),
    names.map((_, index) => index + 2),
  );
  const { Range } = SERVICES['etcdserverpb.KV'];
  for (const name of names) {
    const own = { key: bytes(`${name}/`), rangeEnd: bytes(`${name}0`), countOnly: true };
    assert.equal((await call(server, Range, own)).count, 800);
  }
});

test('a write is rejected after waiting 30 seconds for space in the audit queue', async (t) => {
  const { auditLog } = openLog(t);
  let nowMs = 0;
  const clock = t.mock.method(performance, 'now', () => nowMs);
  const release = (await auditLog.reserve(LONG, 0)) ?? assert.fail();
  const first = auditLog.reserve(LONG, 1);
  nowMs = 1;
  const second = auditLog.reserve(LONG, 1);
  nowMs = 30_000;
  assert.equal(await first, undefined);
  release();
  ((await second) ?? assert.fail('the second write had a millisecond left'))();
  assert.equal(typeof auditLog.reserve(LONG, 1), 'function');
  clock.mock.restore();
});

test('a write is not applied if it is cancelled while waiting for space in the audit queue', async (t) => {
  const { auditLog, lines } = openLog(t);
  const server = await runEtcd(t, { auditLog });
  const release = (await auditLog.reserve(LONG, 0)) ?? assert.fail();
  const reserve = t.mock.method(auditLog, 'reserve');
  const encoded = Buffer.from(Txn.request.encode(longTxn('left')));
  const left = server.client.makeUnaryRequest(Txn.path, same, same, encoded, () => {});
  await waitUntil(() => reserve.mock.callCount() === 1, 'the write waits');
  left.cancel();
  // This put uses the same connection, so its response shows that the cancellation has arrived.
  await call(server, Put, { key: bytes('short') });
  release();
  assert.equal((await call(server, Txn, longTxn('next'))).header?.revision, 3);
  assert.deepEqual(
    (await lines()).map(({ revision }) => revision),
    [2, undefined, 3],
  );
});

/** Adds the administrator `new`, who has never logged in, so the member does not know the password yet. */
async function addNewUser(server: Awaited<ReturnType<typeof runEtcd>>): Promise<void> {
  for (const operation of [
    { kind: 'auth', change: 'add-user', user: 'new', passwordHash: CHEAP_HASH },
    { kind: 'auth', change: 'grant-role', user: 'new', role: 'root' },
  ] as const) {
    await new Promise((resolve) =>
      server.member.executor.execute({ operation, limits: undefined, author: SYSTEM }, resolve),
    );
  }
}

test('an exception in one queued write does not affect later writes', async (t) => {
  const { auditLog, lines } = openLog(t);
  const fault = new Error('a bug');
  let isBroken = false;
  const server = await runEtcd(t, {
    auditLog,
    executor: (executor) =>
      executorWith(executor, {
        put: (command, waiter) => {
          if (isBroken) throw fault;
          executor.put(command, waiter);
        },
      }),
  });
  const { root } = await setUpAuth(server);
  await addNewUser(server);
  isBroken = true;
  const release = (await auditLog.reserve(LONG, 0)) ?? assert.fail();
  const reserve = t.mock.method(auditLog, 'reserve');
  const waiting = call(server, Txn, longTxn('a'), { token: root });
  await waitUntil(() => reserve.mock.callCount() === 1, 'the write waits');
  release();
  await assert.rejects(waiting, /INTERNAL: internal error/u);
  assert.deepEqual(server.faults.splice(0), [fault]);
  const authorization = `Basic ${btoa(`new:${PASSWORD}`)}`;
  await assert.rejects(call(server, Put, { key: bytes('a') }, { authorization }), /INTERNAL: internal error/u);
  assert.deepEqual(server.faults.splice(0), [fault]);
  isBroken = false;
  await call(server, Txn, longTxn('b'), { token: root });
  assert.deepEqual(
    (await lines()).slice(-3).map(({ outcome }) => outcome),
    ['internal error', 'internal error', 'ok'],
  );
});

test('a full audit queue rejects large writes but still accepts small writes', async (t) => {
  const { auditLog, lines } = openLog(t);
  const server = await runEtcd(t, { auditLog });
  const release = (await auditLog.reserve(LONG, 0)) ?? assert.fail();
  const waiting = auditLog.reserve(LONG, 65 * 1024 * 1024);
  await assert.rejects(call(server, Txn, longTxn('a')), /too many requests/u);
  assert.equal((await call(server, Put, { key: bytes('short') })).header?.revision, 2);
  release();
  ((await waiting) ?? assert.fail())();
  await call(server, Txn, longTxn('a'));
  assert.deepEqual(
    (await lines()).map(({ revision }) => revision),
    [undefined, 2, 3],
  );
});

test('a write with Basic auth reserves space in the audit queue only after the password is verified', async (t) => {
  const { auditLog, lines } = openLog(t);
  const server = await runEtcd(t, { auditLog });
  await setUpAuth(server);
  const release = (await auditLog.reserve(LONG, 0)) ?? assert.fail();
  const waiting = auditLog.reserve(LONG, 65 * 1024 * 1024);
  t.after(release);
  const write = (password: string) =>
    call(server, Txn, longTxn('a'), { authorization: `Basic ${btoa(`root:${password}`)}` });
  await assert.rejects(write('wrong'), /authentication failed/u);
  await assert.rejects(write(PASSWORD), /too many requests/u);
  release();
  ((await waiting) ?? assert.fail())();
  const { header } = await write(PASSWORD);
  const last = (await lines()).at(-1);
  assert.deepEqual([last?.user, last?.outcome, last?.revision], ['root', 'ok', header?.revision]);
});

test('the audit entry names the user when a Basic auth user changes their own password', async (t) => {
  const server = await runEtcd(t, { isAudited: true });
  await setUpAuth(server);
  const { UserChangePassword } = SERVICES['etcdserverpb.Auth'];
  const authorization = `Basic ${btoa(`root:${PASSWORD}`)}`;
  await call(server, UserChangePassword, { name: 'root', password: 'another password' }, { authorization });
  const last = server.entries.at(-1);
  assert.deepEqual([last?.call, last?.user, last?.claimedUser], ['UserChangePassword', 'root', undefined]);
});

test('an election campaign is audited with its key before the candidate is elected', async (t) => {
  const server = await runEtcd(t, { isAudited: true });
  const { LeaseGrant, LeaseRevoke } = SERVICES['etcdserverpb.Lease'];
  const { Campaign } = SERVICES['v3electionpb.Election'];
  for (const ID of [1n, 2n]) await call(server, LeaseGrant, { ID, TTL: 60 });
  await call(server, Campaign, { name: bytes('vote'), lease: 1n });
  const lost = assert.rejects(call(server, Campaign, { name: bytes('vote'), lease: 2n }));
  await waitUntil(() => server.entries.length === 4);
  for (const ID of [2n, 1n]) await call(server, LeaseRevoke, { ID });
  await lost;
  const about = { name: 'vote', key: 'vote/2', lease: '2' };
  const [, waiting, ended] = server.entries.filter((entry) => entry.call === 'Campaign');
  assert.deepEqual([waiting?.outcome, waiting?.about, ended?.about], ['waiting', about, about]);
});

test('the audit log does not record a backup as started when permission is denied', async (t) => {
  const server = await runEtcd(t, { isAudited: true });
  const { root, outsider } = await setUpAuth(server);
  const before = server.entries.length;
  for (const authorization of [outsider, root]) {
    const init = { method: 'POST', body: '{}', headers: { authorization } };
    await (await fetch(`http://${server.address}/v3/maintenance/snapshot`, init)).text();
  }
  assert.deepEqual(
    server.entries.slice(before).map(({ user, outcome }) => [user, outcome]),
    [
      ['outsider', 'etcdserver: permission denied'],
      ['root', 'begun'],
    ],
  );
});

test('concurrent requests with the same Basic auth credentials are each audited with the user name', async (t) => {
  const { auditLog, lines } = openLog(t);
  const server = await runEtcd(t, { auditLog });
  await setUpAuth(server);
  await addNewUser(server);
  const authorization = `Basic ${btoa(`new:${PASSWORD}`)}`;
  await Promise.all(Array.from({ length: 8 }, () => call(server, Put, { key: bytes('a') }, { authorization })));
  assert.deepEqual(
    (await lines()).slice(-8).map(({ user }) => user),
    Array(8).fill('new'),
  );
});

test('a key made of control characters is base64-encoded to keep its audit entry small', () => {
  const padded = Buffer.alloc(1_000);
  assert.deepEqual(fieldsOf({ key: padded, rangeEnd: Buffer.of(0) }), {
    key: { base64: padded.toString('base64') },
    rangeEnd: '\0',
  });
});

test('the audit log drops lines instead of hanging when stderr is blocked', async () => {
  const auditLog = new AuditLog(() => new Promise(() => {}), assert.ifError);
  const entry = { user: 'anna', address: 'a:1', call: 'Put', about: LONG, outcome: 'ok' };
  for (let count = 0; count < 8; count++) auditLog.record(entry);
  assert.equal(auditLog.linesLost, 3);
  await auditLog.close();
});
