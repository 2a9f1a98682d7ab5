/**
 * Runs the alerts of queues in a real Prometheus. It scrapes three members with a login, and one without. The
 * rules' minutes become seconds, unless REAL_MINUTES=true.
 */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { JobError } from '@quorate/api';
import { connect } from '@quorate/client';
import { EtcdServers, QUORATE_ETCD, waitUntil } from '@quorate/testkit';
import { skipWithout } from '@quorate/testkit/common/tools';
import { type Query, startPrometheus } from './prometheus.js';
import { RULES } from './shipped.js';

const IS_REAL = process.env['REAL_MINUTES'] === 'true';
const WAIT = { timeoutMs: 600_000 };
const password = 'a good password';

function postpone(): never {
  throw new JobError('HTTP 429', { postponeMs: 3_600_000 });
}

function monitor(t: TestContext, targets: readonly string[]): Promise<Query> {
  const rules = IS_REAL
    ? RULES
    : RULES.replaceAll('for: 5m', 'for: 2s').replace('> 15 * 60', '> 3').replace('}[2m])) > 0', '}[6s])) > 0');
  const login = { username: 'prometheus', password };
  const anonymous = { targets: targets.slice(0, 1), labels: { job: 'quorate', instance: 'anonymous' } };
  const config = {
    global: { scrape_interval: '2s', evaluation_interval: '1s' },
    scrape_configs: [
      { job_name: 'quorate', basic_auth: login, static_configs: [{ targets }] },
      { job_name: 'anonymous', static_configs: [anonymous] },
    ],
  };
  return startPrometheus(t, config, [rules]);
}

test('an alert fires when a queue has no workers, but not when its jobs are paused or postponed', {
  skip: skipWithout('prometheus'),
}, async (t) => {
  const servers = await EtcdServers.start({ command: QUORATE_ETCD, members: 3 });
  const { endpoints } = servers;
  const store = await connect({ endpoints, auth: { user: 'root', password } });
  t.after(async () => {
    await store.close();
    await servers.stop();
  });
  const { auth } = store.client;
  for (const user of ['root', 'prometheus']) {
    await auth.addUser(user, password);
    await auth.addRole(user);
    await auth.grantRole(user, user);
  }
  await auth.grantPermission('prometheus', 'read', { from: 'quorate:monitor', to: 'quorate:monitor' });
  await auth.enable();

  await store.queue('paused').pause();
  await store.queue('paused').add(0);
  const queue = store.queue('webhooks');
  await queue.addMany(Array.from({ length: 600 }, (_, value) => ({ value, group: 'postponed' })));
  const stopping = new AbortController();
  const working = queue.work(postpone, { signal: stopping.signal, onFailure: () => {} });
  await waitUntil(async () => (await queue.counts()).delayed === 1, 'the first job is postponed');

  const query = await monitor(
    t,
    endpoints.map((endpoint) => endpoint.replace('http://', '')),
  );
  const scraped = 'count_over_time((quorate_queue_jobs{state="waiting"} >= 599)[1h:1s]) > 8';
  await waitUntil(
    async () => (await query(scraped)).length === 4,
    'each target has reported the group for a while',
    WAIT,
  );
  assert.deepEqual(await query('count_over_time(ALERTS{alertname=~"QuorateQueue.*"}[1h])'), []);

  stopping.abort();
  await working;
  await queue.add(0, { group: 'another' });
  for (const name of IS_REAL ? ['HasNoWorker'] : ['HasNoWorker', 'Behind']) {
    const firing = (): ReturnType<Query> => query(`ALERTS{alertname="QuorateQueue${name}",alertstate="firing"}`);
    await waitUntil(async () => (await firing()).length >= 2, `QuorateQueue${name} fires`, WAIT);
    const labels = (await firing()).map(({ metric }) => metric['queue'] ?? '');
    assert.deepEqual(labels.toSorted(), ['', 'webhooks']);
  }
});
