/**
 * Checks that the bundles and a running cluster have the exports, routes and metrics of the API report. `make check`
 * makes sure that the report in tools/api-report/ matches the code.
 */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { after, before, describe, it } from 'node:test';
import { ProcessCluster } from '@quorate/testkit';
import { serveCommand } from '../common/support.js';

const ROOT = new URL('../../../../../', import.meta.url);
const REPORT = new URL('tools/api-report/', ROOT);
const BUNDLES = new URL('packages/server/dist/programs/', ROOT);
/** The report's files that describe no entry point. */
const OTHER_FILES: readonly string[] = ['flags.txt', 'metrics.txt', 'routes.txt', 'unexported.txt', 'variables.txt'];

/** prom-client's metrics on Linux. Dashboards use them, and the report lists only Quorate's own. */
const LIBRARY_METRICS: readonly string[] = [
  ...['handles', 'requests', 'resources'].flatMap((kind) => [`nodejs_active_${kind}`, `nodejs_active_${kind}_total`]),
  ...['max', 'mean', 'min', 'p50', 'p90', 'p99', 'stddev'].map((figure) => `nodejs_eventloop_lag_${figure}_seconds`),
  ...['available', 'total', 'used'].map((figure) => `nodejs_heap_space_size_${figure}_bytes`),
  'nodejs_eventloop_lag_seconds',
  'nodejs_external_memory_bytes',
  'nodejs_gc_duration_seconds',
  'nodejs_heap_size_total_bytes',
  'nodejs_heap_size_used_bytes',
  'nodejs_version_info',
  'process_cpu_seconds_total',
  'process_cpu_system_seconds_total',
  'process_cpu_user_seconds_total',
  'process_heap_bytes',
  'process_max_fds',
  'process_open_fds',
  'process_resident_memory_bytes',
  'process_start_time_seconds',
  'process_virtual_memory_bytes',
];

function linesOf(file: string): readonly string[] {
  const lines = readFileSync(new URL(file, REPORT), 'utf8').split(/\r?\n/);
  return lines.filter((line) => line !== '' && !line.startsWith('#'));
}

/** Returns the descriptions in a file of the report, by name. */
function reported(file: string): ReadonlyMap<string, string> {
  return new Map(linesOf(file).map((line) => line.split(/\??: /, 2) as [string, string]));
}

describe('the bundles export only names listed in the API report', () => {
  for (const file of readdirSync(REPORT).filter((name) => name.endsWith('.txt') && !OTHER_FILES.includes(name))) {
    const entry = file.replace(/txt$/, 'js');
    it(entry, async () => {
      const bundle = (await import(new URL(entry, BUNDLES).href)) as object;
      const known = reported(file);
      assert.deepEqual(
        Object.keys(bundle).filter((name) => !known.has(name)),
        [],
      );
    });
  }
});

describe('a running cluster', () => {
  let cluster: ProcessCluster;
  let url: string;
  before(async () => {
    const env = { QUORATE_AUDIT_LOG: 'stderr', QUORATE_ADDRESS_REQUESTS_PER_SECOND: '10000' };
    cluster = await ProcessCluster.start({ size: 2, command: serveCommand, env });
    url = `http://${(await cluster.leader()).address}`;
  });
  after(() => cluster.stop());

  async function send(method: string, path: string, body?: string): Promise<{ status: number; text: string }> {
    const response = await fetch(url + path, { method, body: body ?? null });
    return { status: response.status, text: await response.text() };
  }

  it('exports exactly the metrics, types and labels in the API report', async () => {
    const key = '{"key":"YQ=="}';
    for (const path of ['/v3/kv/put', '/v3/kv/range']) assert.equal((await send('POST', path, key)).status, 200);
    await send('GET', '/readyz');
    const { text } = await send('GET', '/metrics');
    const types = new Map([...text.matchAll(/^# TYPE (\S+) (\S+)$/gm)].map(([, name = '', type]) => [name, type]));
    const metrics = reported('metrics.txt');
    // Only a member with certificates has the metrics of TLS.
    assert.deepEqual(
      [...metrics.keys()].filter((name) => !types.has(name) && !name.startsWith('quorate_tls_')),
      [],
    );
    for (const [name, type] of types) {
      if (!metrics.has(name) && /^(process|nodejs)_/.test(name)) continue;
      const [sample] = new RegExp(`^${name}(_count)?[{ ].*`, 'm').exec(text) ?? [];
      const labels = [...(sample?.matchAll(/(\w+)="/g) ?? [])]
        .map(([, label = '']) => label)
        .filter((label) => label !== 'quantile');
      if (sample === undefined) assert.equal(metrics.get(name)?.split(' ')[0], type, name);
      else assert.equal(metrics.get(name), [type, ...labels.toSorted()].join(' '), name);
    }
    if (process.platform !== 'linux') return;
    assert.deepEqual(
      LIBRARY_METRICS.filter((name) => !types.has(name)),
      [],
    );
  });

  it('serves every HTTP route in the API report', async () => {
    const unknown = await Promise.all(['/nothing', '/cluster/nothing', '/v3/nothing'].map((path) => send('GET', path)));
    assert.deepEqual(
      unknown.map(({ status }) => status),
      [404, 404, 404],
    );
    for (const [route, description] of reported('routes.txt')) {
      const [method = '', pattern = ''] = route.split(' ');
      if (method === 'gRPC') continue;
      const path = pattern.replace('{check}', 'serializable_read').replace(/\{\w+\}/, 'absent');
      if (description === 'HTTP API') {
        // The body is malformed, so that no request changes the membership.
        const { status, text } = await send(method, path, method === 'GET' || method === 'DELETE' ? undefined : '{');
        if (status === 404) assert.match(text, /key not found|member-not-found/, route);
        assert.notEqual(status, 405, route);
      } else {
        // etcd's gateway responds with 501 to a wrong method on a known path.
        assert.equal((await send('GET', path)).status, 501, route);
      }
    }
  });
});
