/**
 * Scrapes a member that has the chart's certificate, with the manual's values. The test translates them as the
 * Prometheus operator does.
 */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { freePorts } from '@quorate/testkit';
import { skipWithout } from '@quorate/testkit/common/tools';
import { parseAllDocuments } from 'yaml';
import { ExampleCluster } from '../common/example-cluster.js';
import { Release, VALUES } from '../deploy/release.js';
import { CHART, ROOT, Tool } from '../deploy/tools.js';
import { startPrometheus } from './prometheus.js';

const skip =
  process.platform === 'linux' ? skipWithout('prometheus') || skipWithout('helm') : 'only Linux has 127.0.0.2';

test('Prometheus can scrape queue metrics over TLS with the ServiceMonitor settings from the manual', {
  skip,
}, async (t) => {
  const shell = await ExampleCluster.empty(t);
  const write = (name: string, content: string | Buffer): string => {
    writeFileSync(path.join(shell.folder, name), content, { mode: 0o600 });
    return path.join(shell.folder, name);
  };
  const manual = readFileSync(path.join(ROOT, 'deploy/helm/quorate/README.md'), 'utf8');
  const values = write('values.yaml', /```yaml\n(metrics:[^`]+)/.exec(manual)?.[1] ?? '');
  const helm = new Tool('helm');
  const monitor = ['--set=trustedNetwork=true', '--show-only=templates/monitoring.yaml', '-f', values];
  const objects = parseAllDocuments(await helm.run('template', CHART, ...monitor)).map((document) => document.toJS());
  const release = await Release.open(helm);
  t.after(() => release.close());
  await release.install(...VALUES['with TLS and users']);
  const mount = ({ name, key }: { readonly name: string; readonly key: string }): string =>
    write(`${name}-${key}`, release.secret(name)[key] ?? assert.fail(`${name} lacks ${key}`));

  // The certificate names 127.0.0.1, but no address of a pod.
  const target = `127.0.0.2:${(await freePorts(1))[0]}`;
  const [ca, cert, key] = ['ca.crt', 'tls.crt', 'tls.key'].map((file) => mount({ name: 'quorate-tls', key: file }));
  const password = 'a-good-password';
  await shell.run(`
    QUORATE_TLS_CA_FILE=${ca} QUORATE_TLS_CERT_FILE=${cert} QUORATE_TLS_KEY_FILE=${key} QUORATE_TLS_PLAIN=allowed \
      QUORATE_ROOT_PASSWORD=${password} quorate serve --name node1 --data-dir node1 --listen ${target} 2> node1.log &
    until QUORATE_USER=root QUORATE_PASSWORD=${password} quorate queue add mail 1 -e ${target}; do sleep 0.2; done`);

  const [{ scheme, tlsConfig }] = objects.find((one) => one?.kind === 'ServiceMonitor').spec.endpoints;
  const files = {
    ca_file: mount(tlsConfig.ca.secret),
    cert_file: mount(tlsConfig.cert.secret),
    key_file: mount(tlsConfig.keySecret),
  };
  const scrape = { scheme, basic_auth: { username: 'root', password }, static_configs: [{ targets: [target] }] };
  const query = await startPrometheus(t, {
    global: { scrape_interval: '2s' },
    scrape_configs: [
      { ...scrape, job_name: 'manual', tls_config: { ...files, server_name: tlsConfig.serverName } },
      { ...scrape, job_name: 'nameless', tls_config: files },
    ],
  });
  await shell.until(
    'the queue is scraped',
    async () => (await query('quorate_queue_jobs{job="manual",queue="mail"}'))[0],
  );
  const nameless = await shell.until('the other job has tried', async () => (await query('up{job="nameless"}'))[0]);
  assert.equal(nameless.value[1], '0');
});
