/** The drill's checks of the dashboard. Prometheus evaluates the panels' queries, without Grafana. */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import type { Store } from '@quorate/api';
import { waitUntil } from '@quorate/testkit';
import type { ExampleCluster } from '../common/example-cluster.js';
import { connectTo, crash } from './drill-failures.js';
import type { Query } from './prometheus.js';
import { DASHBOARD_QUERIES, PANELS, selectorsOf } from './shipped.js';

const LAG = 'Entries that a member lags behind the leader';
const COUNTS = ['Members that run', 'Listed members', 'Members with a leader', 'Keys'];

function expressionOf(template: string, namespace: string): string {
  return template.replaceAll('$job', 'store').replaceAll('$namespace', namespace).replaceAll('$__rate_interval', '10m');
}

function failRequest(store: Store): Promise<void> {
  return assert.rejects(store.kv.get('order', { revision: 2 ** 40 }));
}

/** Checks that every query has data, and only from this cluster. */
export async function showDashboard(
  t: TestContext,
  query: Query,
  namespace: string,
  cluster: ExampleCluster,
): Promise<void> {
  await cluster.run('quorate check');
  const store = await connectTo(cluster);
  t.after(() => store.close());

  for (const template of DASHBOARD_QUERIES) {
    const expression = expressionOf(template, namespace);
    await waitUntil(async () => {
      // The panel of failed requests is empty until some fail.
      await failRequest(store);
      return (await query(expression)).length > 0;
    }, `${expression} has data`);

    // An aggregate hides its sources, so each selector also runs alone.
    for (const selector of selectorsOf(expression)) {
      for (const { metric } of await query(selector)) {
        assert.ok(cluster.endpoints.includes(metric['instance'] ?? ''), selector);
      }
    }
  }
}

/** Keeps a new cluster busy, and then kills its members one by one. */
export async function checkValues(
  t: TestContext,
  query: Query,
  namespace: string,
  cluster: ExampleCluster,
): Promise<void> {
  const shown = async (title: string): Promise<number[]> => {
    const { expr } = PANELS.find((panel) => panel.title === title)?.targets[0] ?? assert.fail(title);
    return (await query(expressionOf(expr, namespace))).map(({ value }) => Number(value[1]));
  };
  const counts = async (): Promise<string> =>
    (await Promise.all(COUNTS.map(shown))).map(([value]) => value ?? '-').join(' ');
  const untilCounts = (expected: string): Promise<unknown> =>
    waitUntil(async () => (await counts()) === expected, `${COUNTS.join(', ')} are ${expected}`, { evidence: counts });

  const store = await connectTo(cluster);
  const whileBusy = (title: string, isRight: (values: number[]) => boolean): Promise<unknown> =>
    waitUntil(
      async () => {
        for (let count = 0; count < 20; count++) {
          await store.kv.put('order', String(count));
        }
        await failRequest(store);

        const values = await shown(title);
        if (!isRight(values)) return false;
        t.diagnostic(`${title}: ${values.join(', ')}`);
        return true;
      },
      `"${title}" is right`,
      { evidence: async () => String(await shown(title)) },
    );

  try {
    for (const title of ['Writes committed a second', 'Time of gRPC requests, 99 of 100', 'Failed gRPC requests']) {
      await whileBusy(title, (values) => values.some((value) => value > 0));
    }
    await whileBusy(LAG, (lags) => lags.length === 3 && lags.every((lag) => lag >= 0 && lag <= 5));
    await untilCounts('3 3 3 1');

    await crash('node1.pid')(cluster);
    await untilCounts('2 3 2 1');
    await whileBusy(LAG, (lags) => lags.filter((lag) => lag > 100).length === 1);
  } finally {
    await store.close();
  }

  await crash('node2.pid')(cluster);
  await untilCounts('1 3 0 1');

  await crash('node3.pid')(cluster);
  await untilCounts('0 - 0 -');
  assert.deepEqual(await shown(LAG), []);
}
