/** Tests the commands that read and discard the past: `--at`, `--revision`, `history`, `del --prefix` and `compact`. */
import assert from 'node:assert/strict';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { test } from 'node:test';
import { revisionAtTime } from '@quorate/server/common';
import { RevisionDates } from '@quorate/state-machine/write/revision-dates';
import { waitUntil } from '@quorate/testkit/common/waiting';
import { type CliResult, quorate } from '@quorate/testkit/servers/command-line';
import { runEtcd } from '@quorate/testkit/servers/server';

test('deleted keys can be read by passing the time of their deletion to --at', async (t) => {
  const { address } = await runEtcd(t);
  const run = (...argv: readonly string[]): Promise<CliResult> => quorate([...argv, '-e', address]);
  for (const key of ['a/1', 'a/2', 'b']) await run('put', key, 'old');
  const second = Math.floor(Date.now() / 1000);
  await waitUntil(() => Date.now() >= 1000 * (second + 1));
  assert.equal((await run('del', '--prefix', 'a/')).out, 'deleted 2 keys, which last existed at revision 4\n');
  assert.deepEqual([(await run('del', '--prefix', 'a/')).code, (await run('del', '--prefix', '')).code], [3, 2]);
  assert.equal((await run('ls')).out, 'b\n');
  const [, time = ''] = /^5 +delete +- +- +(\S+)$/m.exec((await run('history', 'a/1')).out) ?? [];
  assert.deepEqual(await run('get', 'a/1', '--at', time), { code: 0, out: 'old\n', err: `at ${time}: revision 4\n` });
  assert.equal((await run('ls', '--at', time)).out, 'a/1\na/2\nb\n');
  assert.equal((await run('get', '--prefix', 'a/', '--revision', '2')).out, 'a/1 old\n');
  assert.equal((await run('export', 'a/2', '--at', time)).out, '{"key":"a/2","value":"old"}\n');
  assert.match((await run('undo', '--prefix', 'a/', '--at', time, '--yes')).out, /put back 2 keys/);
  assert.equal((await run('compact', '--revision', '3')).out, 'compacted the history before revision 3\n');
  assert.equal((await run('ls', '--revision', '3')).out, 'a/1\na/2\n');
  assert.equal((await run('compact')).out, 'compacted the history before revision 6\n');
  assert.equal((await run('compact')).code, 0);
  for (const [argv, code, cause] of [
    [['ls', '--at', time], 1, /the history does not go back to .*: it begins at /],
    [['get', 'b', '--revision', '4'], 1, /has been compacted: QUORATE_HISTORY_KEEP/],
    [['export', '--revision', '99'], 1, /future revision/],
    [['compact', '--revision', '99'], 1, /future revision/],
    [['undo', '--prefix', 'a/', '--revision', '4'], 1, /revision 4 has been compacted/],
    [['undo', '--prefix', 'a/'], 2, /either --at or --revision is required/],
    [['ls', '--revision', '0'], 2, /a positive integer/],
    [['ls', '--revision', '2', '--at', time], 2, /cannot be used with/],
  ] as const) {
    const ran = await run(...argv);
    assert.equal(ran.code, code, argv.join(' '));
    assert.match(ran.err, cause);
  }
  assert.equal((await fetch(`http://${address}/cluster/revision?at=noon`)).status, 400);
});

test('--at fails with a clear error if the server does not report revision timestamps', async (t) => {
  const server = createServer((_, response) => response.writeHead(404).end('404 page not found'));
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  t.after(() => server.close());
  const { code, err } = await quorate([
    'get',
    'a',
    '--at',
    '1m ago',
    '-e',
    `127.0.0.1:${(server.address() as AddressInfo).port}`,
  ]);
  assert.equal(code, 1);
  assert.match(err, /--at requires Quorate: .*; use --revision/);
});

test('looking up a revision by time fails if revision timestamps are missing or in the future', () => {
  const dates = new RevisionDates();
  const errorAt = (dateMs: number): unknown => Reflect.get(revisionAtTime({ dates, revision: 9 }, dateMs), 'error');
  assert.equal(errorAt(5_000), 'no-dates');
  dates.record(1, { revision: 1, compactRevision: 0 });
  dates.record(10, { revision: 3, compactRevision: 0 });
  dates.record(Math.floor(Date.now() / 1000) + 86_400, { revision: 5, compactRevision: 0 });
  assert.deepEqual([500, 5_000, 20_000].map(errorAt), ['compacted', undefined, 'wrong-clock']);
});

test('looking up a revision by time fails for a period in which the clock was wrong', () => {
  const dates = new RevisionDates();
  const at = (second: number): unknown => Object.values(revisionAtTime({ dates, revision: 9 }, 1000 * second))[0];
  // The clock jumps from 20 to 90, and is corrected at 30. The leader at 100 is only a little behind the one before.
  for (const [revision, second] of [1, 10, 90, 30, 31, 95, 101, 100].entries()) {
    dates.record(second, { revision: revision + 1, compactRevision: 0 });
  }
  assert.deepEqual([10, 11, 31, 90, 91, 101].map(at), [2, 'wrong-clock', 'wrong-clock', 'wrong-clock', 6, 7]);
  dates.record(40, { revision: 9, compactRevision: 9 });
  dates.record(50, { revision: 9, compactRevision: 9 });
  assert.equal(dates.doubtOf(50_000), undefined, 'dates that begin again are sound');
});
