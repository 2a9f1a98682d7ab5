/** Tests the Helm chart's output, and runs its pods as local processes while clients write. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { after, before, describe, it, test } from 'node:test';
import { promisify } from 'node:util';
import { parseAllDocuments } from 'yaml';
import { serveCommand, underLoad, writesGoOn } from '../processes/support.js';
import { Pods } from './pods.js';
import { DEPLOY, ROOT, toolFor } from './tools.js';

const CHART = path.join(DEPLOY, 'helm', 'quorate');
/** Makes the cluster remove absent members after two seconds. The chart's setting, ten minutes, is too long for a test. */
const SOONER = { QUORATE_REMOVE_ABSENT_AFTER: '2s' };
const RENDERED = path.join(DEPLOY, 'kubernetes.yaml');

test('helm finds no fault with the chart', async (t) => {
  await toolFor(t, 'helm')?.run('lint', '--strict', CHART);
});

test('kubernetes.yaml is the output of the chart', async (t) => {
  const rendered = await toolFor(t, 'helm')?.run('template', 'quorate', CHART, '--namespace', 'quorate');
  if (rendered === undefined) return;
  const advice = 'helm template quorate deploy/helm/quorate --namespace quorate > deploy/kubernetes.yaml';
  assert.equal(readFileSync(RENDERED, 'utf8'), rendered, advice);
});

test('the files in deploy/ run the version of this repository', () => {
  const { version } = JSON.parse(readFileSync(path.join(ROOT, 'package.json'), 'utf8')) as { readonly version: string };
  const files = ['helm/quorate/Chart.yaml', 'kubernetes.yaml', 'compose/compose.yaml', 'restore.yaml'];
  for (const file of files) {
    const text = readFileSync(path.join(DEPLOY, file), 'utf8');
    const named = [...text.matchAll(/(?:^appVersion: |quorate:)(\d+\.\d+\.\d+)/gm)].map(([, one]) => one);
    assert.deepEqual([...new Set(named)], [version], `deploy/${file}`);
  }
});

describe('the pods', { skip: process.platform !== 'linux' && 'each needs a loopback address of its own' }, () => {
  let pods: Pods;
  before(async () => {
    pods = await Pods.start(RENDERED, SOONER);
    await pods.cluster.waitReady();
  });
  after(() => pods?.stop());

  it('are scaled to four and back, lose a volume, and are all killed: nothing acknowledged is lost', async () => {
    const clusterId = await pods.clusterId();
    await underLoad(pods.cluster, async (workload) => {
      await pods.scale(4);
      await pods.settle();
      pods.kill('quorate-0', { losesVolume: true });
      await writesGoOn(pods.cluster, workload);
      await pods.settle();
      for (const name of pods.names) pods.kill(name, { losesVolume: name === 'quorate-1' });
      await pods.settle();
      // Kill the pod before scaling down, so that its member stays in the cluster. In a normal shutdown, the pod's preStop hook would
      // remove the member.
      pods.kill('quorate-3', { losesVolume: false });
      await pods.scale(3);
      await pods.settle();
      // Scale up again, so that the pod that was just killed returns with its old volume.
      await pods.scale(4);
      await pods.settle();
    });
    assert.equal(await pods.clusterId(), clusterId);
  });

  it('serve every metric that the alerts and the dashboard ask for', async () => {
    const [member] = pods.cluster.members;
    const answer = await member?.call({ method: 'GET', path: '/metrics' });
    const served = answer?.kind === 'answer' ? answer.body : '';
    const asked = ['alerts.yaml', 'dashboard.json'].flatMap((file) => {
      const text = readFileSync(path.join(CHART, 'files', file), 'utf8');
      return [...text.matchAll(/\b(?:etcd|grpc|nodejs|process|quorate)_\w+(?=\{)/g)].map(([name]) => name);
    });
    assert.ok(asked.length > 20);
    const missing = asked.filter((name) => !served.includes(`# TYPE ${name.replace(/_(?:bucket|sum|count)$/, '')} `));
    assert.deepEqual(missing, []);
  });

  it("are saved by the backup's script, which keeps the given number of files, and restored from a backup", async () => {
    const [first] = pods.cluster.members;
    await first?.call({ method: 'PUT', path: '/key/saved', body: { value: 'yes' } });
    const folder = path.join(pods.cluster.folder, 'backup');
    mkdirSync(folder);
    for (const day of ['01', '02']) writeFileSync(path.join(folder, `quorate-2026-01-${day}T00-00-00.db`), '');
    const programs = path.join(pods.cluster.folder, 'bin');
    mkdirSync(programs);
    const [node, quorate] = serveCommand();
    writeFileSync(path.join(programs, 'quorate'), `#!/bin/sh\nexec ${node} ${quorate} "$@"\n`, { mode: 0o755 });
    const env = {
      PATH: `${programs}:${process.env['PATH']}`,
      QUORATE_ENDPOINTS: pods.cluster.addresses().join(','),
    };
    const script = path.join(CHART, 'files', 'backup.mjs');
    await promisify(execFile)(process.execPath, [script, folder, '2'], { env });
    const [old, saved = ''] = readdirSync(folder).toSorted();
    assert.equal(old, 'quorate-2026-01-02T00-00-00.db');

    await pods.scale(0);
    pods.deleteVolumes();
    const [, restore] = parseAllDocuments(readFileSync(path.join(DEPLOY, 'restore.yaml'), 'utf8')).map(
      (document) =>
        document.toJS() as { readonly spec: { readonly containers: readonly [{ readonly args: string[] }] } },
    );
    assert.ok(restore !== undefined);
    const words = pods
      .argumentsIn('quorate-0', restore.spec.containers[0])
      .map((word) => (word.startsWith('/backup/') ? path.join(folder, saved) : word));
    await promisify(execFile)(path.join(programs, 'quorate'), [...words]);
    await pods.scale(3);
    await pods.settle();
    const read = await pods.cluster.member('quorate-2').call({ method: 'GET', path: '/key/saved' });
    assert.equal(read.kind === 'answer' && read.body, '{ "saved" : "yes" }');
  });
});
