/** Tests `quorate queue`. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Store } from '@quorate/api';
import { connect } from '@quorate/client';
import { waitUntil } from '@quorate/testkit';
import type { CliResult } from '@quorate/testkit/servers/command-line';
import { testModes } from '@quorate/testkit/servers/modes';
import { findLossyNumber } from '../../src/queue/json-numbers.js';
import { requireQueue } from '../../src/queue/reports.js';

testModes('the check that a queue exists takes one request', async (t, mode) => {
  await using store = await connect(mode.clientOptions([(await mode.runEtcd(t)).address]));
  await store.queue('mail').add(1);
  const calls = (['range', 'txn'] as const).map((name) => t.mock.method(Store.backendOf(store), name).mock);
  await requireQueue(store, 'mail');
  assert.deepEqual(
    calls.map((mock) => mock.callCount()),
    [1, 0],
  );
});

testModes('the queue commands can inspect and modify jobs', async (t, mode) => {
  const { address } = await mode.runEtcd(t);
  const run = (...argv: readonly string[]): Promise<CliResult> => mode.quorate(['queue', ...argv, '-e', address]);
  const out = async (...argv: readonly string[]): Promise<string> => (await run(...argv)).out;
  const store = await connect(mode.clientOptions([address]));
  try {
    assert.equal(await out('list'), 'no queues\n');
    assert.equal(await out('add', 'mail', '{"to":"ada"}', '--id', 'a', '--attempts', '1', '--priority', '-2'), 'a\n');
    assert.equal(await out('add', 'mail', '2', '--id', 'b', '--delay', '1h', '--json'), '{"id":"b","added":true}\n');
    assert.match((await run('add', 'mail', '2', '--id', 'b')).err, /^not added/);
    assert.match(await out('list'), /\nmail +no workers +0 +1 +1 +0 +0 +- +1 +\d+[sm]\n$/);
    const queue = store.queue('mail', { retryAfterMs: 1_000, retryAfterMaxMs: 120_000 });
    void queue.work(() => assert.fail('no\nroute'), { parallel: 3 });
    await waitUntil(async () => (await queue.counts()).failed === 1, 'the job fails');
    assert.equal(await out('pause', 'mail'), 'paused mail\n');
    assert.match(
      await out('show', 'mail'),
      /mail +paused +0 +0 +1 +1 +1 +- +0 +-\n\nWORKER.*\n\S+ +20\S+Z +3 +5 +1s to 2m +for ever +10s\n$/,
    );
    const counts = { running: 0, waiting: 0, delayed: 1, failed: 1, workers: 1, paused: true, ready: 0 };
    assert.deepEqual(JSON.parse(await out('list', 'ma', '--json')), [{ name: 'mail', ...counts }]);
    assert.match(
      await out('jobs', 'mail', '--state', 'failed'),
      /\na +failed +20\S+Z +-2 +1 +\{"to":"ada"\} +no\\nroute\n$/,
    );
    assert.match(
      await out('get', 'mail', 'a'),
      /\nfailures +1 of 1\n.*\nstack +AssertionError.*\n +at [^\n]*queue-command/s,
    );
    const first = await run('jobs', 'mail', '--json', '--limit', '1');
    assert.deepEqual(
      [JSON.parse(first.out), first.err],
      [await queue.get('b'), 'showing the first 1 job; use --limit 0 to show all\n'],
    );
    assert.equal(await out('retry', 'mail', '--all'), 'retried 1 job\n');
    assert.deepEqual(await run('promote', 'mail', 'a', 'b'), {
      code: 3,
      out: 'promoted 1 job\n',
      err: 'quorate: queue mail has no delayed job with ID a\n',
    });
    assert.equal(await out('remove', 'mail', '--all', 'waiting', '--json'), '{"removed":2}\n');
    assert.deepEqual([await out('resume', 'mail'), await out('jobs', 'mail')], ['resumed mail\n', 'no jobs\n']);
    assert.deepEqual([await out('destroy', 'mail'), await out('list')], ['destroyed mail\n', 'no queues\n']);
  } finally {
    await store.close();
  }
});

testModes('the queue commands show groups, the rate limit and retained results', async (t, mode) => {
  const { address } = await mode.runEtcd(t);
  const out = async (...argv: readonly string[]): Promise<string> =>
    (await mode.quorate(['queue', ...argv, '-e', address])).out;
  const store = await connect(mode.clientOptions([address]));
  try {
    await out('add', 'q', '1', '--id', 'a', '--group', 'g\x1b');
    assert.match(await out('jobs', 'q'), /ERROR +GROUP\na +waiting .* g\\x1b\n$/);
    const queue = store.queue('q', { rateLimit: { count: 10, perMs: 90_000 }, keepDoneMs: 3_600_000 });
    void queue.work(() => `\x9b${'x'.repeat(100)}`);
    const job = await queue.finished('a');
    assert.match(await out('list'), /WORKERS +DONE +READY +WAITED\nq +active +0 +0 +0 +0 +1 +1 +0 +-\n$/);
    assert.match(await out('show', 'q'), /TTL +RATE LIMIT +KEEPS DONE\n.* 10 per 90s +1h\n$/);
    assert.equal(await out('jobs', 'q'), 'no jobs\n');
    assert.match(await out('jobs', 'q', '--state', 'done'), /GROUP +RESULT\na +done .* "\\x9bx{55}\.\.\.\n$/);
    assert.match(await out('get', 'q', 'a'), /\ngroup +g\\x1b\n.*\ndone +20\S+Z\nvalue +1\nresult +"\\x9bx{100}"\n$/s);
    assert.deepEqual(JSON.parse(await out('get', 'q', 'a', '--json')), job);
  } finally {
    await store.close();
  }
});

testModes('the queue commands reject invalid arguments and escape control characters in output', async (t, mode) => {
  const { address } = await mode.runEtcd(t);
  const run = (...argv: readonly string[]): Promise<CliResult> => mode.quorate(['queue', ...argv, '-e', address]);
  assert.deepEqual(await run('pause', 'mial'), { code: 3, out: '', err: 'quorate: queue mial does not exist\n' });
  assert.equal((await run('get', 'mail', 'a')).code, 3);
  assert.match((await run('add', 'q', '1', '--group', '')).err, /group.*1 to 256/);
  for (const argv of [
    ['add', 'q', 'hello'],
    ['add', 'q', '{"order":1234567890123456789}'],
    ['remove', 'q'],
    ['retry', 'q', 'a', '--all'],
    ['jobs', 'q', '--state', 'x'],
  ]) {
    assert.equal((await run(...argv)).code, 2, argv.join(' '));
  }
  const odd = 'a\x1b[2J\x9b\u202e';
  const calls = [
    ['add', odd, JSON.stringify(odd), '--id', odd],
    ['list'],
    ['show', odd],
    ['jobs', odd],
    ['get', odd, odd],
  ];
  for (const argv of [...calls, ['retry', odd, odd], ['pause', odd]]) {
    const { out, err } = await run(...argv);
    assert.match(out + err, /a\\x1b\[2J\\x9b\\u202e/);
    assert.doesNotMatch((out + err).replaceAll('\n', ''), /[^ -~]/);
  }
});

test('precision loss is reported for a JSON number only if parsing changes its value', () => {
  for (const number of ['9007199254740993', '1e400', '1e-400', '0.12345678901234567890']) {
    assert.equal(findLossyNumber(`{"a":[1,${number}]}`), number);
  }
  const kept = '[0,-0.0,1.50,1E3,1e21,9007199254740992,0.10000000000000001,"\\"1234567890123456789"]';
  assert.equal(findLossyNumber(kept), undefined);
});

testModes("the queue commands show a job's parts, and list and remove repeats", async (t, mode) => {
  const { address } = await mode.runEtcd(t);
  const run = (...argv: readonly string[]): Promise<CliResult> => mode.quorate(['queue', ...argv, '-e', address]);
  await using store = await connect(mode.clientOptions([address]));
  const [books, pages] = [store.queue('books'), store.queue('pages')];
  await books.add(0, {
    id: 'book',
    parts: [await pages.prepare(1, { id: 'p1' }), await pages.prepare(2, { id: 'p2' })],
  });
  await books.repeat('weekly', { pattern: '0 8 * * MON', timeZone: 'Europe/Berlin', value: { id: 7 } });
  await pages.remove('p2');

  assert.match(
    (await run('get', 'books', 'book')).out,
    /\nwaits for +1 of 2 parts\n.*\np1 +pages +pending\np2 +pages +removed\n$/s,
  );
  assert.match((await run('get', 'pages', 'p1')).out, /\npart of +book in books\n/);
  assert.match((await run('jobs', 'books')).out, /^ID.*\nbook +awaits parts [^\n]*\n$/);
  assert.equal((await run('remove', 'books', '--all', 'delayed')).out, 'removed 1 job\n');
  assert.match(
    (await run('repeats', 'books')).out,
    /\nweekly +0 8 \* \* MON +Europe\/Berlin +20\S+Z +- +\{"id":7\}\n$/,
  );
  assert.equal((await run('pause-repeat', 'books', 'weekly')).out, 'paused the repeat weekly\n');
  assert.match((await run('get-repeat', 'books', 'weekly')).out, /weekly .*Europe\/Berlin +paused/);
  assert.equal((await run('resume-repeat', 'books', 'weekly')).out, 'resumed the repeat weekly\n');
  assert.equal((await run('get-repeat', 'books', 'weekly')).out, (await run('repeats', 'books')).out);
  assert.match((await run('get-repeat', 'books', 'daily')).err, /has no repeat with ID daily/);
  assert.equal((await run('remove-repeat', 'books', 'weekly')).out, 'removed the repeat weekly\n');
  assert.match((await run('remove-repeat', 'books', 'weekly')).err, /has no repeat with ID weekly/);
  assert.equal((await run('repeats', 'books')).out, 'no repeats\n');
});
