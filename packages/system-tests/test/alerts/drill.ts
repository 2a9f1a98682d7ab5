/**
 * The drill of `make test-alerts`. Two teams each run a cluster with TLS, users and a backup, under one job name in two
 * namespaces. They share a Prometheus and an Alertmanager. One team has its rules from the chart, and the other from
 * the manual's command.
 */
import assert from 'node:assert/strict';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import { waitUntil } from '@quorate/testkit';
import { ExampleCluster, MAY_MOUNT, Page } from '../common/example-cluster.js';
import { checkValues, showDashboard } from './drill-dashboard.js';
import { FAILURES, type Failure } from './drill-failures.js';
import { type Alert, type Pager, startPager } from './pager.js';
import { type Query, startAlertmanager, startPrometheus } from './prometheus.js';
import { DASHBOARD_QUERIES, pageOf, rulesOfChart, rulesOfManual } from './shipped.js';

/**
 * The divisor of all minutes and hours in the rules, and of the chart's scrape interval. The members run in real time.
 */
const SPEED = 10;
const INTERVAL = `${30 / SPEED}s`;

interface Team {
  readonly namespace: string;
  readonly cluster: ExampleCluster;
  readonly pager: Pager;
}

function faster(rules: string): string {
  return rules
    .replace(/\b(\d+)([mh])\b/g, (_, count, unit) => `${(count * (unit === 'm' ? 60 : 3600)) / SPEED}s`)
    .replace(/ \* (?:60|3600)\b/g, `$& / ${SPEED}`);
}

async function startTeam(t: TestContext, namespace: string): Promise<Team> {
  const cluster = await ExampleCluster.create(t);
  const backup = new Page('backup');
  for (const step of [1, 2]) await cluster.run(backup.commands('Turn it on', step));
  await cluster.run('mkdir share; mount --bind share backup; export QUORATE_QUOTA=4MiB');
  await cluster.start();
  await cluster.run(`
    quorate certificates --client prometheus
    quorate user add prometheus --no-password
    quorate role add monitor
    quorate role grant-permission monitor monitor
    quorate user grant-role prometheus monitor
    ${backup.commands('Turn it on', 4)}`);
  return { namespace, cluster, pager: await startPager(t) };
}

function scrapeOf({ namespace, cluster }: Team): object {
  const file = (name: string): string => path.join(cluster.folder, 'certificates', name);
  return {
    job_name: namespace,
    scheme: 'https',
    tls_config: { ca_file: file('ca.crt'), cert_file: file('prometheus.crt'), key_file: file('prometheus.key') },
    static_configs: [{ targets: cluster.endpoints, labels: { job: 'store', namespace } }],
  };
}

async function monitor(t: TestContext, teams: readonly Team[]): Promise<Query> {
  const routes = teams.map(({ namespace }) => ({ receiver: namespace, matchers: [`namespace=${namespace}`] }));
  const receivers = teams.map(({ namespace, pager: { url } }) => ({ name: namespace, webhook_configs: [{ url }] }));
  const alertmanager = await startAlertmanager(t, {
    route: { receiver: 'nobody', group_wait: '1s', group_interval: '1s', routes },
    receivers: [{ name: 'nobody' }, ...receivers],
  });
  const config = {
    global: { scrape_interval: INTERVAL, evaluation_interval: INTERVAL },
    alerting: { alertmanagers: [{ static_configs: [{ targets: [alertmanager] }] }] },
    scrape_configs: teams.map(scrapeOf),
  };
  return await startPrometheus(t, config, [rulesOfManual(), await rulesOfChart('bank')].map(faster));
}

async function rehearse(t: TestContext, query: Query, failure: Failure, team: Team, other: Team): Promise<void> {
  const { cluster, pager, namespace } = team;
  const received = (): readonly Alert[] => [...pager.alerts.values()];
  const wait = { timeoutMs: 180_000, evidence: async () => JSON.stringify([received(), await query('ALERTS')]) };
  const isEmpty = async (expression: string): Promise<boolean> => (await query(expression)).length === 0;

  await failure.cause(cluster);
  const alert = await waitUntil(
    () => received().find(({ labels }) => labels['alertname'] === failure.alert),
    failure.alert,
    wait,
  );
  const { summary, description } = alert.annotations;
  t.diagnostic(`${namespace} got ${alert.labels['severity']} ${failure.alert}: ${summary}. ${description}`);
  assert.equal(alert.labels['severity'], failure.severity);
  await waitUntil(() => isEmpty('ALERTS{severity="critical",alertstate="pending"}'), 'no further page is due', wait);
  assert.deepEqual(await query(`ALERTS{severity="critical",alertstate="firing",alertname!="${failure.alert}"}`), []);
  assert.equal(
    received().filter(({ labels }) => labels['severity'] === 'critical').length,
    Number(failure.severity === 'critical'),
  );

  await failure.cure(cluster, new Page(pageOf(description).file.replace(/^docs\/operating\/|\.md$/g, '')));
  await cluster.untilWhole();
  const isOver = async (): Promise<boolean> =>
    (await isEmpty('ALERTS{alertstate="firing"} or ALERTS{severity="critical"} or up == 0')) &&
    received().every(({ status }) => status === 'resolved');
  await waitUntil(isOver, 'every alert is resolved', wait);
  assert.deepEqual([...other.pager.alerts.values()], []);
  t.diagnostic(
    `resolved: ${received()
      .map(({ labels }) => labels['alertname'])
      .join(', ')}; ${other.namespace} got nothing`,
  );
  pager.alerts.clear();
}

test(`each failure alerts only the team that owns the affected cluster (at ${SPEED}x speed)`, async (t) => {
  assert.ok(MAY_MOUNT, 'the drill needs user namespaces, but `unshare -rm` fails');
  const teams = [await startTeam(t, 'shop'), await startTeam(t, 'bank')] as const;
  const [shop, bank] = teams;
  const query = await monitor(t, teams);
  await waitUntil(async () => (await query('up == 1')).length === 6, 'all members are scraped');
  for (const [at, failure] of FAILURES.entries()) {
    const [team, other] = at % 2 === 0 ? [shop, bank] : [bank, shop];
    await t.test(failure.name, (step) => rehearse(step, query, failure, team, other));
  }
  for (const team of teams) {
    await t.test(`the dashboard's ${DASHBOARD_QUERIES.length} queries return data only for ${team.namespace}`, (step) =>
      showDashboard(step, query, team.namespace, team.cluster),
    );
  }
});

test('the dashboard shows correct values both under load and during an outage', async (t) => {
  const team = await startTeam(t, 'shop');
  await checkValues(t, await monitor(t, [team]), team.namespace, team.cluster);
});
