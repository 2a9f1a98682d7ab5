/** Tests `quorate undo` with the cluster's own history. */
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, type TestContext, test } from 'node:test';
import { Client, type ClientStore, connect, op, StoreError } from '@quorate/client';
import { CHEAP_HASH, PASSWORD } from '@quorate/testkit/servers/auth-server';
import { type CliResult, quorate } from '@quorate/testkit/servers/command-line';
import { runEtcd, type TestEtcdOptions } from '@quorate/testkit/servers/server';
import type { CliIo } from '../../src/common/io.js';
import { UndoPlan } from '../../src/undo/plan.js';
import { PendingWrites, write } from '../../src/undo/writing.js';

// An undo saves what it has not written in the current directory.
const directory = mkdtempSync(path.join(tmpdir(), 'quorate-undo-'));
process.chdir(directory);
after(() => {
  process.chdir(tmpdir());
  rmSync(directory, { recursive: true });
});

/** The files that the messages name. */
function savedIn(err: string): string[] {
  return [...err.matchAll(/ are in (.+?\.jsonl)/g)].map(([, file]) => file as string);
}

async function started(t: TestContext, options: TestEtcdOptions = {}) {
  const running = await runEtcd(t, options);
  const store = await connect({ endpoints: [running.address] });
  t.after(() => store.close());
  const undo = (
    revision: number,
    flags: readonly string[],
    io: Partial<CliIo> = {},
    prefix = 'a/',
  ): Promise<CliResult> =>
    quorate(['undo', '--prefix', prefix, '--revision', String(revision), ...flags, '-e', running.address], {}, io);
  const alarm = (action: 'activate' | 'deactivate'): void =>
    running.member.executor.execute(
      { operation: { kind: 'alarm', action, alarm: 'no-space', member: 1 }, limits: undefined },
      () => {},
    );
  return { ...running, store, undo, alarm };
}

/** Puts the keys, and returns the revision. */
async function fill(store: ClientStore, values: Readonly<Record<string, string>>): Promise<number> {
  const puts = Object.entries(values).map(([key, value]) => op.put(key, value));
  let revision = 0;
  while (puts.length > 0) {
    ({ revision } = await store
      .txn()
      .do(...puts.splice(0, 100))
      .commit());
  }
  return revision;
}

function many(count: number): Record<string, string> {
  return Object.fromEntries(Array.from({ length: count }, (_, n) => [`a/${String(n).padStart(4, '0')}`, `v${n}`]));
}

async function contents(store: ClientStore): Promise<Record<string, string>> {
  const { keyValues } = await store.kv.range({ prefix: '' });
  return Object.fromEntries(keyValues.map(({ key, value }) => [key.toString('latin1'), value.toString('latin1')]));
}

test('undo shows a diff, asks for confirmation and then reverts the keys in a single revision', async (t) => {
  const { store, undo } = await started(t);
  const revision = await fill(store, { 'a/changed': 'old', 'a/deleted': 'gone', 'a/same': '', b: 'old' });
  await store.kv.delete('a/deleted');
  const latest = await fill(store, { 'a/changed': 'new', 'a/new': 'x'.repeat(999), 'a/same': '', b: 'new' });
  const before = await contents(store);
  const shown = `~ a/changed  "new" -> "old"
+ a/deleted  "gone"
- a/new  "${'x'.repeat(32)}"...
from revision ${latest} back to ${revision}, read from the history: 1 to bring back, 1 to change, 1 to delete, 0 skipped
`;
  assert.deepEqual(await undo(revision, ['--dry-run', '--yes']), {
    code: 0,
    out: `${shown}nothing was changed (--dry-run)\n`,
    err: '',
  });
  assert.deepEqual(await undo(revision, []), {
    code: 2,
    out: shown,
    err: 'quorate: nothing was changed: cannot ask for confirmation without a terminal; add --yes\n',
  });
  assert.equal((await undo(revision, [], { ask: async () => '\n' })).code, 1);
  assert.equal((await store.kv.range({ key: 'b' })).revision, latest);
  const { out } = await undo(revision, [], { ask: async () => 'y\n' });
  assert.equal(out, `${shown}put back 3 keys; the state before this undo is revision ${latest}\n`);
  assert.deepEqual(await contents(store), { 'a/changed': 'old', 'a/deleted': 'gone', 'a/same': '', b: 'new' });
  assert.equal((await store.kv.range({ key: 'b' })).revision, latest + 1);
  assert.match((await undo(revision, [])).out, /nothing to undo/);
  await undo(latest, ['--yes']);
  assert.deepEqual(await contents(store), before);
  await undo(revision, ['--yes', '--only-missing']);
  assert.deepEqual(await contents(store), { ...before, 'a/deleted': 'gone' });
});

test('undo does not overwrite keys that were changed while it waited for confirmation', async (t) => {
  const { store, undo } = await started(t);
  const revision = await fill(store, many(250));
  await store.kv.deleteRange({ prefix: 'a/' });
  await fill(store, { 'a/new': 'seen' });
  const concurrent = { 'a/0007': 'theirs', 'a/0008': 'v8', 'a/new': 'unseen' };
  const ask = async (): Promise<string> => {
    await store.kv.compact(await fill(store, concurrent));
    return 'yes';
  };
  const { code, out, err } = await undo(revision, [], { ask });
  assert.match(out, /^\+ a\/0019 .*\n- a\/new .*\nand 230 more, .*\n.*\nput back 249 keys/m);
  assert.deepEqual(
    savedIn(err).map((file) => readFileSync(file, 'utf8')),
    ['{"key":"a/0007","value":"v7"}\n', '{"key":"a/new"}\n'],
  );
  assert.deepEqual(
    err
      .split('\n')
      .filter((line) => !line.includes('.jsonl'))
      .toSorted()
      .slice(1),
    [
      '! a/0007  skipped: changed meanwhile',
      '! a/new  skipped: changed meanwhile',
      'quorate: 2 keys were changed concurrently and not reverted',
    ],
  );
  assert.deepEqual([code, await contents(store)], [1, { ...many(250), ...concurrent }]);
});

test('undo skips leased keys and internal records, and lists them in its output', async (t) => {
  const { store, undo } = await started(t);
  await store.queue('mail').add('hello', { id: 'one' });
  await store.kv.put('was-leased', '', { ttlMs: 600_000 });
  const revision = await fill(store, { 'is-leased': 'old', 'quorate/schedules/daily/last': 'monday' });
  await store.kv.deleteRange({ prefix: 'mail/' });
  await store.kv.delete('was-leased');
  await store.kv.put('is-leased', 'new', { ttlMs: 600_000 });
  await fill(store, { 'quorate/schedules/daily/last': 'tuesday' });
  const { out, err } = await undo(revision, ['--yes'], {}, '');
  assert.deepEqual(out.match(/^. \S+/gm), [
    '! is-leased',
    '+ mail/jobs/one',
    '! quorate/schedules/daily/last',
    '! was-leased',
  ]);
  assert.match(err, /mail is a queue: restored jobs will run again/);
  const after = await contents(store);
  assert.deepEqual(
    [after['is-leased'], after['was-leased'], after['quorate/schedules/daily/last']],
    ['new', undefined, 'tuesday'],
  );
  await undo(revision, ['--yes'], {}, 'quorate/schedules/');
  assert.equal((await contents(store))['quorate/schedules/daily/last'], 'monday');
});

test('undo restores binary keys and large values intact and escapes them in output', async (t) => {
  const { store, undo } = await started(t);
  await store.kv.put(Buffer.from('a/\xff\x1b[2J', 'latin1'), Buffer.from('\xfe\n', 'latin1'));
  await fill(store, { 'a/x': 'x'.repeat(500_000) });
  const revision = await fill(store, { 'a/y': 'y'.repeat(1_400_000) });
  const before = await contents(store);
  await store.kv.deleteRange({ prefix: 'a/' });
  const [first, summary] = (await undo(revision, ['--dry-run', '--json'])).out.split('\n').slice(2);
  assert.equal(first, '{"kind":"create","keyBase64":"YS//G1sySg==","valueBase64":"/go="}');
  assert.match(summary ?? '', /"source":"history".*"create":3,.*"written":0/);
  assert.match((await undo(revision, ['--yes'])).out, /^\+ a\/\\xff\\x1b\[2J {2}"\\xfe\\n"$/m);
  assert.deepEqual(await contents(store), before);
});

test('undo fails when the store is full and succeeds when rerun after space is freed', async (t) => {
  const { store, undo, alarm } = await started(t);
  const revision = await fill(store, many(3));
  await store.kv.deleteRange({ prefix: 'a/' });
  alarm('activate');
  const { code, err } = await undo(revision, ['--yes']);
  assert.equal(code, 1);
  assert.match(err, new RegExp(`do not compact. 0 of 3 keys were put back; .* --revision ${revision}\n`));
  alarm('deactivate');
  await undo(revision, ['--yes']);
  assert.deepEqual(await contents(store), many(3));
});

const denied = (): Promise<never> => Promise.reject(new StoreError('permission-denied', 'rejected', 'denied'));
const down = (): Promise<never> => Promise.reject(new StoreError('no-leader', 'rejected', 'the member restarts'));

test('undo waits for space in a full store if compaction has made a later rerun impossible', async (t) => {
  const { store, undo, alarm } = await started(t);
  const revision = await fill(store, many(250));
  await store.kv.deleteRange({ prefix: 'a/' });
  const ask = async (): Promise<string> => {
    await store.kv.compact(await fill(store, { b: '' }));
    alarm('activate');
    return 'yes';
  };
  const err = (text: string): void => {
    if (!text.includes('waiting for free space')) return;
    t.mock.method(Object.getPrototypeOf(store.txn()) as { commit(): Promise<unknown> }, 'commit', down, { times: 1 });
    alarm('deactivate');
  };
  const { code, out } = await undo(revision, [], { ask, err });
  assert.deepEqual([code, await contents(store)], [0, { ...many(250), b: '' }]);
  assert.match(out, /put back 250 keys/);
});

/**
 * Starts an undo of 250 deleted keys and a new one, whose past is compacted. `fail` takes the place of each transaction
 * after the first.
 */
async function failingHalfWay(
  t: TestContext,
  fail: () => Promise<never>,
  heard: (text: string, mend: () => void) => void,
) {
  const { store, undo, address } = await started(t);
  const revision = await fill(store, many(250));
  await store.kv.deleteRange({ prefix: 'a/' });
  const latest = await fill(store, { 'a/new': '' });
  const transactions = Object.getPrototypeOf(store.txn()) as { commit: () => Promise<unknown> };
  const { commit } = transactions;
  const mend = (): void => t.mock.restoreAll();
  const ask = async (): Promise<string> => {
    await store.kv.compact(latest);
    let count = 0;
    t.mock.method(transactions, 'commit', function (this: unknown) {
      return count++ === 0 ? commit.call(this) : fail();
    });
    return 'yes';
  };
  let err = '';
  const listen = (text: string): void => {
    err += text;
    heard(text, mend);
  };
  const { code } = await undo(revision, [], { ask, err: listen });
  mend();
  return { code, err, store, address };
}

test('undo waits for the cluster to recover from an outage that occurs halfway through', async (t) => {
  const { code, err, store } = await failingHalfWay(t, down, (_, mend) => mend());
  assert.match(err, /^quorate: .*; waiting for the cluster, because .*\n$/);
  assert.deepEqual([code, await contents(store)], [0, many(250)]);
});

test('an interrupted undo saves the remaining keys to files if their history has been compacted', async (t) => {
  for (const fail of [down, denied]) {
    const { code, err, store, address } = await failingHalfWay(t, fail, (text) => {
      // The test runner has a handler of its own.
      if (text.includes('waiting')) process.listeners('SIGINT').at(-1)?.('SIGINT');
    });
    assert.equal(code, 1);
    assert.match(err, /100 of 251 keys were put back; revision \d+ has been compacted/);
    assert.doesNotMatch(err, /again/);
    const [values = '', deletions = ''] = savedIn(err);
    assert.equal(readFileSync(deletions, 'utf8'), '{"key":"a/new"}\n');
    if (process.platform !== 'win32') assert.equal(statSync(values).mode & 0o077, 0);
    assert.equal((await quorate(['import', values, '-e', address])).code, 0);
    assert.deepEqual(await contents(store), { ...many(250), 'a/new': '' });
  }
});

function mockIdentity(t: TestContext, header: () => Promise<object>) {
  const call = Reflect.get(Client.prototype, 'call');
  return t.mock.method(Client.prototype, 'call', async function (this: Client, ...given: Parameters<typeof call>) {
    return 'serializable' in (given[1] as object) ? { header: await header() } : await call.apply(this, given);
  });
}

test("undo saves a key's old value to a file if the key disappears right after being restored", async (t) => {
  for (const [lost, step, exit] of [
    [[], 1, 0],
    [['a/0001'], 1, 1],
    [['a/0001'], 0, 0],
  ] as const) {
    const { store, undo } = await started(t);
    const revision = await fill(store, many(3));
    await store
      .txn()
      .do(op.delete({ prefix: 'a/' }), op.put('b', ''))
      .commit();
    await store.kv.put('a/new', '');
    let calls = 0;
    const status = mockIdentity(t, async () => {
      if (++calls === 3) for (const key of lost) await store.kv.delete(key);
      return { clusterId: 1n, raftTerm: calls * step };
    });
    const { code, err } = await undo(revision, ['--yes']);
    status.mock.restore();
    const saved = savedIn(err).map((file) => readFileSync(file, 'utf8'));
    assert.deepEqual([code, saved], [exit, lost.map((key) => `{"key":"${key}","value":"v1"}\n`)]);
  }
});

test('undo fails and saves the old values if the cluster ID changes while the command is running', async (t) => {
  for (const sameCalls of [1, 2]) {
    const { store, undo } = await started(t);
    const revision = await fill(store, many(3));
    await store
      .txn()
      .do(op.delete({ prefix: 'a/' }))
      .commit();
    let calls = 0;
    const status = mockIdentity(t, async () => ({
      clusterId: ++calls > sameCalls ? 2n : 1n,
    }));
    const { code, err } = await undo(revision, ['--yes']);
    status.mock.restore();
    assert.deepEqual([code, await contents(store)], [1, sameCalls === 1 ? {} : many(3)]);
    assert.match(err, /old values of 3 keys.*restored or replaced/s);
  }
});

test('undo skips a key that is too large for a transaction and restores the other keys', async (t) => {
  const { store, undo, address } = await started(t, { requestBytesMax: 4_000, txnOperationsMax: 20 });
  const values = { ...many(30), 'a/0003': 'x'.repeat(3_000), 'a/0004': 'x'.repeat(3_000) };
  for (const [key, value] of Object.entries(values)) await store.kv.put(key, value);
  const large = `a/0005${'k'.repeat(100)}`;
  // The client's put is a transaction itself.
  const body = JSON.stringify({ key: btoa(large), value: btoa('x'.repeat(3_850)) });
  assert.equal((await fetch(`http://${address}/v3/kv/put`, { method: 'POST', body })).status, 200);
  const revision = (await store.kv.deleteRange({ prefix: 'a/' })).revision - 1;
  const { code, out, err } = await undo(revision, ['--yes']);
  assert.deepEqual([code, await contents(store)], [1, values]);
  assert.match(out, /put back 30 keys/);
  assert.match(err, new RegExp(`^! ${large}  skipped: too large.*\\n.*\\n.* 1 key .* at revision ${revision}`));
  assert.equal(JSON.parse(readFileSync(savedIn(err)[0] as string, 'utf8')).key, large);
});

test('an interrupted undo finishes its in-flight transactions, and a rerun restores the remaining keys', async (t) => {
  const { store, undo } = await started(t);
  const revision = await fill(store, many(1000));
  await store.kv.deleteRange({ prefix: 'a/' });
  const prefix = Buffer.from('a/');
  const plan = await UndoPlan.of(
    store.kv.scan({ prefix, revision }),
    store.kv.scan({ prefix }),
    { prefix, isOnlyMissing: false },
    () => {},
  );
  let isLost = true;
  const losing = {
    txn: () => {
      const transaction = store.txn();
      const commit = transaction.commit.bind(transaction);
      transaction.commit = async () => {
        const result = await commit();
        if (!isLost) return result;
        isLost = false;
        throw new StoreError('outcome-unknown', 'unknown', 'the response was lost');
      };
      return transaction;
    },
  };
  let written = 0;
  const wrote = (count: number): void => void (written += count);
  const listener = {
    isStopped: () => written > 0,
    onWritten: wrote,
    onTooLarge: () => {},
    mayRetry: async () => false,
  };
  await write(losing as ClientStore, new PendingWrites(plan), listener);
  assert.deepEqual([written, await contents(store)], [800, many(800)]);
  assert.match((await undo(revision, ['--yes'])).out, /put back 200 keys/);
});

test('undo requires read and write permission on every key under the prefix', async (t) => {
  const { store, member, address } = await started(t);
  const revision = await fill(store, { 'a/mine/1': 'x', 'a/other': 'x' });
  await store.kv.deleteRange({ prefix: 'a/' });
  for (const change of [
    ...['root', 'anna'].map((user) => ({ change: 'add-user', user, passwordHash: CHEAP_HASH }) as const),
    { change: 'add-role', role: 'app' },
    { change: 'grant-permission', role: 'app', type: 'read', key: 'a/', rangeEnd: 'a0' },
    { change: 'grant-permission', role: 'app', type: 'write', key: 'a/mine/', rangeEnd: 'a/mine0' },
    { change: 'grant-role', user: 'anna', role: 'app' },
    { change: 'grant-role', user: 'root', role: 'root' },
    { change: 'enable', tokenKey: Buffer.alloc(32, 1) },
  ] as const) {
    member.executor.execute({ operation: { kind: 'auth', ...change }, limits: undefined }, () => {});
  }
  const anna = (...argv: readonly string[]): Promise<CliResult> =>
    quorate([...argv, '-e', address], { QUORATE_USER: 'anna', QUORATE_PASSWORD: PASSWORD });
  const undo = (prefix: string, flag: string): Promise<CliResult> =>
    anna('undo', '--prefix', prefix, '--revision', `${revision}`, flag);
  assert.match((await undo('', '--dry-run')).err, /allowed to read every key under ""/);
  assert.match((await undo('a/', '--yes')).err, /allowed to read and write every key under "a\/"; nothing was changed/);
  assert.match((await undo('a/', '--dry-run')).out, /2 to bring back/);
  assert.match((await undo('a/mine/', '--yes')).out, /put back 1 key;/);
  assert.match((await anna('ls', 'a/', '--at', '1d ago')).err, /the history does not go back to/);
  assert.equal((await fetch(`http://${address}/cluster/revision?at=1`)).status, 401);
});

test('undo restores a delayed job with its remaining delay', async (t) => {
  const { store, undo } = await started(t);
  const queue = store.queue('a');
  await queue.add(1, { id: 'later', delayMs: 3_600_000 });
  const revision = await fill(store, { mark: '' });
  await queue.destroy();
  assert.equal((await undo(revision, ['--yes'])).code, 0);
  const { delayed, waiting } = await queue.counts();
  assert.deepEqual([delayed, waiting, await store.queues()], [1, 0, ['a']]);
  const { grantedSeconds } = await store.leases.timeToLive((await store.kv.get('a/delays/later'))?.lease ?? 0n);
  assert.ok(grantedSeconds > 3_000 && grantedSeconds <= 3_601, `${grantedSeconds} s`);
});

test('undo restores the jobs of a queue group in their original order', async (t) => {
  const { store, undo } = await started(t);
  const [queue, runs] = [store.queue('a'), [] as unknown[]];
  const values = Array.from({ length: 120 }, (_, value) => value);
  await queue.addMany(values.map((value) => ({ value, id: String(999 - value), group: 'g' })));
  const revision = await fill(store, { mark: '' });
  await queue.destroy();
  const done = new AbortController();
  const working = queue.work(({ value }) => runs.push(value) === 30 && done.abort(), {
    parallel: 4,
    signal: done.signal,
  });
  assert.equal((await undo(revision, ['--yes'])).code, 0);
  await working;
  assert.deepEqual(runs, values.slice(0, 30));
});

test('the list shows the first difference between two long values', async (t) => {
  const { store, undo } = await started(t);
  const start = '€'.repeat(100);
  const revision = await fill(store, { 'a/1': `${start}open` });
  await fill(store, { 'a/1': `${start}shut` });
  assert.match((await undo(revision, ['--dry-run'])).out, /^~ a\/1 {2}\.{3}"€{5}shut" -> \.{3}"€{5}open"\n/);
});

test('undo needs no status request, which some releases of etcd allow only to root', async (t) => {
  const { store, undo } = await started(t);
  const revision = await fill(store, many(1));
  await store.kv.deleteRange({ prefix: 'a/' });
  t.mock.method(Object.getPrototypeOf(store.client.maintenance), 'status', () => Promise.reject(new Error('denied')));
  assert.deepEqual([(await undo(revision, ['--yes'])).code, await contents(store)], [0, many(1)]);
});
