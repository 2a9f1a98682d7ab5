/** Tests that the record of missed runs works beside processes of release 0.7.0. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type ClientStore, connect, type ScheduleOptions } from '@quorate/client';
import { EtcdServers, QUORATE_ETCD, waitUntil } from '@quorate/testkit';
import { Programs } from '../processes/programs.js';

const DAY_MS = 86_400_000;
const NOON = Date.UTC(2030, 0, 1, 12);

test('the current release detects a scheduled run that release 0.7.0 missed', async (t) => {
  const programs = new Programs();
  const servers = await EtcdServers.start({ command: QUORATE_ETCD });
  const old = await (await programs.connectOf('0.7.0'))(servers.endpoints);
  const ours = await connect(servers.endpoints);
  t.after(async () => {
    await Promise.all([old.close(), ours.close()]);
    await servers.stop();
    programs.remove();
  });
  let day = 0;
  for (const { clock } of [old, ours]) t.mock.method(clock, 'dateMs', () => NOON + day * DAY_MS);
  const [schedule, work, onError] = [old.scheduled('s'), t.mock.fn(), t.mock.fn()];
  const takePart = async (store: ClientStore, runs: number, options: ScheduleOptions = {}): Promise<void> => {
    const stopping = new AbortController();
    const scheduled = store.schedule('s', '0 0 * * *', work, { ...options, onError, signal: stopping.signal });
    await waitUntil(async () => (await schedule.status())?.runs.length === runs, `${runs} runs are recorded`);
    stopping.abort();
    await scheduled;
  };
  await takePart(old, 0);
  day = 1;
  await takePart(ours, 1);
  await schedule.trigger();
  await takePart(old, 2);
  day = 2;
  await takePart(ours, 3, { catchUp: true });
  const { runs, problem } = (await schedule.status()) ?? assert.fail();
  assert.deepEqual(
    runs.map(({ plannedAt, attempt }) => `${(plannedAt - NOON) / DAY_MS}/${attempt}`),
    ['1.5/1', '1/1', '0.5/0'],
  );
  assert.deepEqual([problem, work.mock.callCount(), onError.mock.callCount()], [undefined, 2, 1]);
});
