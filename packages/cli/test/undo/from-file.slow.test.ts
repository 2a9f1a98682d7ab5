/** Tests `quorate undo --from` at a server, at a shared directory and at etcd. */

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import { promisify } from 'node:util';
import { type ClientStore, connect } from '@quorate/client';
import { grpcError } from '@quorate/client/errors';
import { open, restore } from '@quorate/member';
import { ETCD_ERRORS, SERVICES } from '@quorate/proto';
import { EtcdServers, ProcessCluster, skipWithoutEtcd, waitUntil } from '@quorate/testkit';
import { shortLived } from '@quorate/testkit/processes/programs';
import { quorate } from '@quorate/testkit/servers/command-line';
import { runEtcd } from '@quorate/testkit/servers/server';
import type { CliIo } from '../../src/common/io.js';

const SAVED = { 'app/deleted': 'saved', 'app/changed': 'saved' };
const LATER = { 'app/changed': 'later', 'app/new': 'later', 'app/session': 'later' };

function folder(t: TestContext): (name: string) => string {
  const root = mkdtempSync(path.join(tmpdir(), 'quorate-undo-from-'));
  t.after(() => rmSync(root, { recursive: true }));
  return (name) => path.join(root, name);
}

async function contents(store: ClientStore): Promise<Record<string, string>> {
  const { keyValues } = await store.kv.range({ prefix: '' });
  return Object.fromEntries(keyValues.map(({ key, value }) => [String(key), String(value)]));
}

/** Saves SAVED and two more keys with `save`, and then changes the store to LATER, without a history. */
async function damaged(t: TestContext, endpoint: string, save: (file: string) => Promise<unknown>) {
  const at = folder(t);
  const store = await connect(endpoint);
  t.after(() => store.close());
  for (const [key, value] of Object.entries({ ...SAVED, 'app/session': 'saved' })) await store.kv.put(key, value);
  await store.kv.put('app/token', 'saved', { ttlMs: 600_000 });
  await save(at('night.db'));

  await store.kv.deleteRange({ prefix: 'app/' });
  for (const key of ['app/changed', 'app/new']) await store.kv.put(key, 'later');
  const { revision } = await store.kv.put('app/session', 'later', { ttlMs: 600_000 });
  await store.kv.compact(revision);

  const undo = (file: string, flags: readonly string[], io: Partial<CliIo> = {}) =>
    quorate(['undo', '--prefix', 'app/', '--from', at(file), ...flags, '-e', endpoint], {}, io);
  return { at, store, undo };
}

async function atQuorate(t: TestContext) {
  const { address } = await runEtcd(t);
  return await damaged(t, address, (file) => quorate(['snapshot', 'save', file, '-e', address]));
}

async function revertsInTwoSteps(
  { store, undo }: Awaited<ReturnType<typeof damaged>>,
  flags = ['--yes'],
): Promise<void> {
  const missing = await undo('night.db', ['--only-missing', '--yes']);
  assert.match(missing.out, /^! app\/token {2}skipped: has or had a lease\n.*read from the file.*\nput back 1 key;/m);
  assert.deepEqual(await contents(store), { ...LATER, 'app/deleted': 'saved' });

  assert.equal((await undo('night.db', flags, { ask: async () => 'y' })).code, 0);
  assert.deepEqual(await contents(store), { ...SAVED, 'app/session': 'later' });
  assert.match((await undo('night.db', ['--yes'])).out, /nothing to undo\n$/);
}

test('a backup file brings keys back, but none that has or had a lease', async (t) => {
  await revertsInTwoSteps(await atQuorate(t));
});

test("etcd's snapshot brings keys back into etcd", { skip: skipWithoutEtcd() }, async (t) => {
  const etcd = await EtcdServers.start({ command: ['etcd'] });
  t.after(() => etcd.stop());
  const endpoint = etcd.endpoints.join();
  const env = { ...process.env, ETCDCTL_API: '3' };
  const save = (file: string) =>
    promisify(execFile)('etcdctl', ['--endpoints', endpoint, 'snapshot', 'save', file], { env });
  await revertsInTwoSteps(await damaged(t, endpoint, save), []);
});

test("another cluster's snapshot of etcd deletes no key without a terminal", { skip: skipWithoutEtcd() }, async (t) => {
  const etcd = await EtcdServers.start({ command: ['etcd'] });
  t.after(() => etcd.stop());
  const [foreign, file] = [etcd.endpoints.join(), folder(t)('staging.db')];
  await quorate(['put', 'app/staging', 'theirs', '-e', foreign]);
  await promisify(execFile)('etcdctl', ['--endpoints', foreign, 'snapshot', 'save', file]);

  const { address } = await runEtcd(t);
  // The live key is younger than the file's revision, so the file could pass for an earlier state of this cluster.
  for (const key of ['other', 'other', 'app/live']) await quorate(['put', key, 'new', '-e', address]);
  const { code, err } = await quorate(['undo', '--prefix', 'app/', '--from', file, '--yes', '-e', address]);
  assert.match(err, /has no cluster id[^]*nothing was changed/);
  assert.equal(code, 1);
  assert.equal((await quorate(['get', 'app/live', '-e', address])).out, 'new\n');
});

test('a key that changes during the confirmation keeps that change', async (t) => {
  const { store, undo } = await atQuorate(t);
  const ask = async (): Promise<string> => {
    for (const key of Object.keys(SAVED)) await store.kv.put(key, 'theirs');
    return 'y';
  };

  const { code, err } = await undo('night.db', [], { ask });
  assert.equal(code, 1);
  assert.match(err, /2 keys were changed concurrently/);
  assert.deepEqual(await contents(store), { 'app/changed': 'theirs', 'app/deleted': 'theirs', 'app/session': 'later' });
});

test('--revision selects a moment inside the file', async (t) => {
  const { store, undo } = await atQuorate(t);
  assert.equal((await undo('night.db', ['--revision', '2', '--yes'])).code, 0);
  assert.deepEqual(await contents(store), { 'app/deleted': 'saved', 'app/session': 'later' });
});

test('a missing, damaged or unrelated file, or a moment that it lacks, changes nothing', async (t) => {
  const { at, store, undo } = await atQuorate(t);
  const bytes = readFileSync(at('night.db'));
  writeFileSync(at('cut.db'), bytes.subarray(0, bytes.length >> 1));
  writeFileSync(at('notes.txt'), 'no backup\n');
  const other = await open({ dir: at('other') });
  await other.kv.put('unrelated', 'key');
  await other.close();

  for (const [file, flags, code, message] of [
    ['nigth.db', [], 2, /nigth\.db does not exist/],
    ['cut.db', [], 1, /cut\.db/],
    ['notes.txt', [], 1, /notes\.txt/],
    ['other', [], 1, /nothing was changed: .*other has no key under "app\/"/],
    ['night.db', ['--revision', '99'], 1, /does not have the state of that revision; .* from 1 to 5\n/],
    ['night.db', ['--at', '2020-01-01T00:00:00Z'], 1, /records no time for its last write/],
  ] as const) {
    const result = await undo(file, [...flags, '--yes']);
    assert.match(result.err, message);
    assert.equal(result.code, code, result.err);
  }
  assert.deepEqual(await contents(store), LATER);
});

test("another cluster's data replaces or deletes keys only after a confirmation in a terminal", async (t) => {
  const { at, store, undo } = await atQuorate(t);
  await restore({ source: readFileSync(at('night.db')), dir: at('restored') });

  const refused = await undo('restored', ['--yes']);
  assert.match(refused.err, /has another cluster id[^]*nothing was changed/);
  assert.deepEqual([refused.code, await contents(store)], [1, LATER]);

  assert.equal((await undo('restored', ['--only-missing', '--yes'])).code, 0);
  assert.deepEqual(await contents(store), { ...LATER, 'app/deleted': 'saved' });
  assert.equal((await undo('restored', [], { ask: async () => 'y' })).code, 0);
  assert.deepEqual(await contents(store), { ...SAVED, 'app/session': 'later' });
});

test('the directory of a member that may lag deletes no key without a terminal', async (t) => {
  const cluster = await ProcessCluster.start({ size: 3, command: () => [...shortLived('quorate'), 'serve'] });
  t.after(() => cluster.stop());
  const endpoint = cluster.addresses().join();
  const [member] = cluster.members;
  assert.ok(member);
  await quorate(['put', 'app/old', 'value', '-e', member.address]);
  await member.kill('SIGTERM');
  await quorate(['put', 'app/new', 'value', '-e', endpoint]);

  const { code, err } = await quorate([
    'undo',
    '--prefix',
    'app/',
    '--from',
    member.dataDirectory,
    '-y',
    '-e',
    endpoint,
  ]);
  assert.match(err, /it may lag[^]*nothing was changed/);
  assert.equal(code, 1);
  assert.equal((await quorate(['get', 'app/new', '-e', endpoint])).out, 'value\n');
});

test('a time after the last write in the file is refused, also with --offline', async (t) => {
  const cluster = await ProcessCluster.start({ size: 1, command: () => [...shortLived('quorate'), 'serve'] });
  t.after(() => cluster.stop());
  const address = cluster.addresses().join();
  const { at, store, undo } = await damaged(t, address, (file) => quorate(['snapshot', 'save', file, '-e', address]));
  const savedBySecond = Math.floor(Date.now() / 1000);
  await waitUntil(() => Date.now() >= 1000 * (savedBySecond + 1), 'the next second');

  const time = ['--at', new Date().toISOString()];
  for (const { code, out, err } of [
    await undo('night.db', [...time, '--yes']),
    await quorate(['get', 'app/changed', '--offline', at('night.db'), ...time]),
  ]) {
    assert.match(err, /the file ends at \d{4}-\S+, .* omit --at/);
    assert.deepEqual([code, out], [1, '']);
  }
  const early = await undo('night.db', ['--at', '2020-01-01T00:00:00Z', '--yes']);
  assert.match(early.err, /does not have the state of that time/);
  assert.equal(early.code, 1);
  assert.deepEqual(await contents(store), LATER);
});

test('any time is refused if the last write in the file has no date, also with --offline', async (t) => {
  const { at, store, undo } = await atQuorate(t);
  const first = await open({ dir: at('first') });
  await first.kv.put('app/only', 'first');
  await first.close();

  const time = ['--at', new Date().toISOString()];
  for (const { code, out, err } of [
    await undo('first', [...time, '--yes']),
    await quorate(['get', 'app/only', '--offline', at('first'), ...time]),
  ]) {
    assert.match(err, /records no time for its last write.* use --revision/);
    assert.deepEqual([code, out], [1, '']);
  }
  assert.deepEqual(await contents(store), LATER);
  assert.equal((await quorate(['get', 'app/only', '--offline', at('first'), '--revision', '2'])).out, 'first\n');
});

test('a write to a full etcd has an unknown outcome, and a lock fails', { skip: skipWithoutEtcd() }, async (t) => {
  const etcd = await EtcdServers.start({ command: ['etcd'] });
  const store = await connect(etcd.endpoints);
  t.after(() => store.close().then(() => etcd.stop()));
  // The released lock leaves its lease for the next one, whose first write is therefore the put.
  await (await store.lock('a')).release();
  const { memberId: memberID } = await store.client.maintenance.status();
  await store.client.call(SERVICES['etcdserverpb.Maintenance'].Alarm, {
    action: 'ACTIVATE',
    alarm: 'NOSPACE',
    memberID,
  });

  await assert.rejects(store.kv.put('a', ''), { code: 'no-space', outcome: 'unknown' });
  await assert.rejects(store.lock('a', { waitMs: 10_000 }), { code: 'no-space' });
});

test("a full etcd gets etcd's remedy, and an undo from a file allows a compaction", async (t) => {
  const { store, undo } = await atQuorate(t);
  const { grpcCode, text } = ETCD_ERRORS.NoSpace;
  const full = () => Promise.reject(grpcError(grpcCode, 'unknown', text));
  const commit = t.mock.method(Object.getPrototypeOf(store.txn()), 'commit', full);
  // The first transaction only checks the permissions.
  commit.mock.mockImplementationOnce(() => Promise.resolve());
  const { err } = await undo('night.db', ['--only-missing', '--yes']);
  assert.match(err, /raise its --quota-backend-bytes, and run `etcdctl alarm disarm`\. 0 of 1/);
});

test('a repeat that comes back at etcd waits an hour at a time', { skip: skipWithoutEtcd() }, async (t) => {
  const etcd = await EtcdServers.start({ command: ['etcd'] });
  t.after(() => etcd.stop());
  const [endpoint, file] = [etcd.endpoints.join(), folder(t)('night.db')];
  const store = await connect(endpoint);
  t.after(() => store.close());
  const queue = store.queue('app/mail');
  await queue.repeat('rare', { pattern: '0 0 0 1 1 * 2090', value: 0 });
  await queue.add(0, { id: 'later', delayMs: 86_400_000 });
  await promisify(execFile)('etcdctl', ['--endpoints', endpoint, 'snapshot', 'save', file]);
  await queue.destroy();

  const { code, err } = await quorate(['undo', '--prefix', 'app/', '--from', file, '--yes', '-e', endpoint]);
  assert.equal(code, 0, err);
  const hoursOf = async (id: string) => Math.round(((await store.kv.ttl(`app/mail/delays/${id}`)) ?? 0) / 3_600_000);
  assert.deepEqual([await hoursOf('~repeat/rare'), await hoursOf('later')], [1, 24]);
});
