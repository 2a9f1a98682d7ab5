/**
 * Tests that logins, transactions and watches appear in the audit log, and that the log reports any lines it has
 * dropped.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import { SERVICES } from '@quorate/proto';
import { bytes, call, postJson, type RunningEtcd, runEtcd, WatchCall } from '@quorate/testkit/servers/server';
import { AuditLog } from '../../src/auth/audit.js';

const AUTH = SERVICES['etcdserverpb.Auth'];
const PASSWORD = 'a good password';

async function enable(server: RunningEtcd): Promise<void> {
  await call(server, AUTH.UserAdd, { name: 'root', password: PASSWORD });
  await call(server, AUTH.UserGrantRole, { user: 'root', role: 'root' });
  await call(server, AUTH.AuthEnable, {});
}

const runAudited = (t: TestContext): Promise<RunningEtcd> => runEtcd(t, { isAudited: true });
const basic = (pair: string): Record<string, string> => ({ authorization: `Basic ${btoa(pair)}` });

test('concurrent failed logins are throttled and audited with the attempted user name', async (t) => {
  // Freeze the clock, so that the login throttle cannot expire during the test on a slow machine.
  const nowMs = Date.now();
  t.mock.method(Date, 'now', () => nowMs);
  const server = await runAudited(t);
  await enable(server);
  const read = async (count: number, pairOf: (index: number) => string): Promise<readonly number[]> => {
    const reads = Array.from({ length: count }, (_, index) =>
      postJson(server, '/v3/kv/range', { key: 'YQ==' }, basic(pairOf(index))),
    );
    return (await Promise.all(reads)).map(({ status }) => status);
  };
  assert.deepEqual(new Set(await read(7, () => `root:${PASSWORD}`)), new Set([200]));
  const throttled = (await read(19, (index) => `root:a guess ${index}`)).filter((status) => status === 429).length;
  assert.equal(throttled, 14);
  await fetch(`http://${server.address}/key/a`, { headers: basic('root:a guess') });
  assert.deepEqual(
    server.entries.slice(3).map(({ user, claimedUser }) => [user, claimedUser]),
    Array.from({ length: 20 }, () => [undefined, 'root']),
  );
  assert.doesNotMatch(JSON.stringify(server.entries), /a guess/u);
});

test('the audit log records which branches of a transaction ran', async (t) => {
  const server = await runAudited(t);
  const success = [{ requestPut: { key: bytes('a') } }];
  const compare = [{ key: bytes('a'), target: 'VERSION', result: 'GREATER' }] as const;
  const { Txn } = SERVICES['etcdserverpb.KV'];
  await call(server, Txn, { compare, success });
  await call(server, Txn, { success: [{ requestTxn: { compare, failure: success } }] });
  assert.deepEqual(
    server.entries.map(({ succeeded, nestedSucceeded, revision }) => [succeeded, nestedSucceeded, revision]),
    [
      [false, undefined, 1],
      [true, [false], 2],
    ],
  );
});

test('the audit entry for a denied watch includes the watched key', async (t) => {
  const server = await runAudited(t);
  const watching = new WatchCall(server);
  watching.create({ key: bytes('early') });
  await watching.next();
  await enable(server);
  watching.create({ key: bytes('a'), rangeEnd: bytes('b') });
  await watching.next();
  await server.member.kv.put('early', '1');
  assert.equal((await watching.next()).canceled, true);
  assert.deepEqual(
    server.entries.slice(3).map(({ about }) => about),
    [{ key: 'a', rangeEnd: 'b' }, { key: 'early' }],
  );
});

test('the audit log records how many lines it dropped when its buffer was full', async (t) => {
  const dir = mkdtempSync(path.join(tmpdir(), 'quorate-audit-'));
  t.after(() => rmSync(dir, { recursive: true }));
  const file = path.join(dir, 'audit.jsonl');
  const audit = new AuditLog(file, assert.ifError);
  for (const outcome of ['being written', 'x'.repeat(16 * 1024 * 1024), 'dropped', 'dropped']) {
    audit.record({ user: 'anna', address: 'a:1', call: 'Put', outcome });
  }
  await audit.close();
  assert.ok(readFileSync(file).includes('"lostLines":2}'));
});
