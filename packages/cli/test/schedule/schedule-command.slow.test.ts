/** Tests `quorate schedule`. */
import assert from 'node:assert/strict';
import { connect } from '@quorate/client';
import { waitUntil } from '@quorate/testkit';
import type { CliResult } from '@quorate/testkit/servers/command-line';
import { testModes } from '@quorate/testkit/servers/modes';

testModes('the schedule commands can inspect and modify a schedule', async (t, mode) => {
  const { address } = await mode.runEtcd(t);
  const run = (...argv: readonly string[]): Promise<CliResult> => mode.quorate(['schedule', ...argv, '-e', address]);
  const out = async (...argv: readonly string[]): Promise<string> => (await run(...argv)).out;
  assert.equal(await out('list'), 'no schedules\n');
  assert.deepEqual(await run('trigger', 'x'), { code: 3, out: '', err: 'quorate: schedule x does not exist\n' });
  const store = await connect(mode.clientOptions([address]));
  try {
    const [name, shown] = ['a\x1b[2J\x9b\u202e', 'a\\x1b[2J\\x9b\\u202e'];
    const schedule = store.scheduled(name);
    const stopping = new AbortController();
    const options = { timeZone: 'Asia/Tokyo', signal: stopping.signal, onError: () => {} };
    const scheduled = store.schedule(name, '0 9 29 2 *', () => assert.fail(`no\n${name}`), options);
    await waitUntil(async () => (await schedule.status()) !== undefined, 'the schedule is recorded');
    assert.match(await out('list'), / active +0 9 29 2 \* +Asia\/Tokyo +- +- +20\d\d-02-29T00:00:00Z +1\n$/);
    assert.deepEqual(await run('trigger', name), { code: 0, out: `triggered ${shown}\n`, err: '' });
    await waitUntil(async () => (await schedule.status())?.runs.length === 1, 'the run fails');
    assert.equal(await out('pause', name), `paused ${shown}\n`);
    const report = await out('show', name);
    assert.match(report, / paused .* failed +- +1\n\nPLANNED.*\n20\S+Z +20\S+Z +trigger +1 +\S+ +\S+s +failed: no\\na/);
    assert.match(report, /\n\nPROCESS.*\n\S+ +20\S+Z +0 9 29 2 \* +Asia\/Tokyo +10 +10s\n$/);
    assert.deepEqual(JSON.parse(await out('list', 'a', '--json')), [await schedule.status()]);
    assert.deepEqual(JSON.parse(await out('resume', name, '--json')), { resumed: name });
    const refused = await run('destroy', name);
    assert.match(refused.err, /is still running the schedule a/);
    assert.doesNotMatch((report + refused.err).replaceAll('\n', ''), /[^ -~]/);
    stopping.abort();
    await scheduled;
    await waitUntil(async () => (await schedule.status())?.processes.length === 0, 'the process has left');
    assert.equal(
      (await run('trigger', name)).err,
      'no process is running this schedule; the run will start when a process is available\n',
    );
    assert.match(await out('show', name), / no processes .*\n\nPLANNED.*\n20\S+Z +- +trigger +- +- +- +waiting\n/);
    assert.deepEqual([await out('destroy', name), await out('list')], [`destroyed ${shown}\n`, 'no schedules\n']);
  } finally {
    await store.close();
  }
});
