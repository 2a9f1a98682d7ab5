/**
 * Moves Kubernetes' API server from etcd to Quorate and back, with the commands in docs/operating/moving-from-etcd.md.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { copyFileSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { promisify } from 'node:util';
import { shareOf, waitUntil } from '@quorate/testkit';
import { skipWithout } from '@quorate/testkit/common/tools';
import { ControlPlaneNode, KUBERNETES, SLOW_STEP_MS } from './control-plane.js';

const PAGE = readFileSync(new URL('../../../../../docs/operating/moving-from-etcd.md', import.meta.url), 'utf8');
const SNAPSHOT = '/var/lib/etcd-move/move.db';
const CONFIG_MAPS = '/api/v1/namespaces/shop/configmaps';
/** The API server changes none of these by itself. */
const KINDS = 'namespaces,secrets,configmaps,deployments,clusterroles,customresourcedefinitions,widgets,events';

const WIDGETS = {
  apiVersion: 'apiextensions.k8s.io/v1',
  kind: 'CustomResourceDefinition',
  metadata: { name: 'widgets.example.com' },
  spec: {
    group: 'example.com',
    scope: 'Namespaced',
    names: { plural: 'widgets', kind: 'Widget' },
    versions: [
      {
        name: 'v1',
        served: true,
        storage: true,
        schema: { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } },
      },
    ],
  },
};

interface Item {
  readonly kind: string;
  readonly metadata: { readonly name: string; readonly resourceVersion: string };
}

/** Returns the page's text from a heading up to the next one. */
function section(heading: string): string {
  const [, after = ''] = PAGE.split(`\n${heading}\n`);
  return after.split(/\n#+ /)[0] ?? '';
}

function commandsIn(text: string): string {
  const [, commands] = /```sh\n([^`]+)```/.exec(text) ?? [];
  assert.ok(commands, `no commands in: ${text}`);
  return commands;
}

class Cluster {
  readonly nodes: readonly ControlPlaneNode[];
  readonly first: ControlPlaneNode;

  constructor(nodes: readonly ControlPlaneNode[]) {
    this.nodes = nodes;
    this.first = nodes[0] as ControlPlaneNode;
  }

  async kubectl(words: string, input?: object): Promise<string> {
    const access = this.first.relocated(
      '--certificate-authority=/etc/kubernetes/pki/ca.crt --cache-dir=/var/lib/kubectl ' +
        '--client-certificate=/etc/kubernetes/admin.crt --client-key=/etc/kubernetes/admin.key',
    );
    const argv = `--server=https://127.0.0.1:${this.first.apiPort} ${access} ${words}`.split(' ');
    const running = promisify(execFile)(path.join(KUBERNETES, 'kubectl'), argv, { env: {}, maxBuffer: 2 ** 26 });
    running.child.stdin?.end(input && JSON.stringify(input));
    return (await running).stdout;
  }

  /** Retries, because a new API server and a new kind of resource take a while. */
  eventually(words: string, input?: object): Promise<string> {
    return waitUntil(() => this.kubectl(words, input), `kubectl ${words}`, {
      timeoutMs: SLOW_STEP_MS,
      evidence: () => this.first.logs(),
    });
  }

  async objects(): Promise<Item[]> {
    return JSON.parse(await this.eventually(`get ${KINDS} --all-namespaces --show-managed-fields -o json`)).items;
  }

  /** Follows the numbered steps. `direction` replaces the line that sets TOOL and IMAGE. */
  async move(t: TestContext, direction?: string): Promise<void> {
    const steps = section('## kubeadm')
      .split(/\n\d+\. /)
      .slice(1);
    const seconds = [];
    // Each move needs an empty directory.
    for (const node of this.nodes) await node.shell('rm -f /var/lib/etcd-move/*');
    for (const step of steps) {
      const begunMs = performance.now();
      const commands = commandsIn(step).replace(/TOOL=.*\n/, (line) => direction ?? line);
      const nodes = step.startsWith('**Every node') ? this.nodes : [this.first];
      const [output] = await Promise.all(nodes.map((node) => node.shell(commands)));
      if (commands.includes('echo equal')) assert.match(output ?? '', /^equal$/m);
      if (commands.includes('snapshot save')) {
        for (const node of this.nodes.slice(1)) copyFileSync(this.first.relocated(SNAPSHOT), node.relocated(SNAPSHOT));
      }
      if (step === steps.at(-1)) await this.eventually('get --raw /readyz');
      seconds.push(((performance.now() - begunMs) / 1000).toFixed(1));
    }
    t.diagnostic(`seconds for each step: ${seconds.join(', ')}`);
  }

  /** Returns the program that serves at each node. Only Quorate has metrics of its own name. */
  servers(): Promise<string[]> {
    return Promise.all(
      this.nodes.map(async (node) => {
        const metrics = await (await fetch(node.relocated('http://127.0.0.1:2381/metrics'))).text();
        return /^quorate_/m.test(metrics) ? 'quorate' : 'etcd';
      }),
    );
  }

  async eventsAfter(resourceVersion: string): Promise<string[]> {
    const text = await this.kubectl(
      `get --raw ${CONFIG_MAPS}?watch=1&timeoutSeconds=5&resourceVersion=${resourceVersion}`,
    );
    const events = text.trim().split('\n');
    return events.map((line) => {
      const { type, object } = JSON.parse(line);
      return `${type} ${object.metadata.name ?? object.message}`;
    });
  }
}

async function startCluster(t: TestContext, size: number): Promise<Cluster> {
  const folder = mkdtempSync(path.join(tmpdir(), 'quorate-kubeadm-'));
  const nodes: ControlPlaneNode[] = [];
  t.after(async () => {
    await Promise.all(nodes.map((node) => node.stop()));
    rmSync(folder, { recursive: true });
  });
  while (nodes.length < size) {
    const earlier = [...nodes];
    const node = await ControlPlaneNode.create(folder, `cp${nodes.length + 1}`);
    nodes.push(node);
    await node.start(earlier);
    await node.shell(commandsIn(section('## Before you start')));
  }
  const cluster = new Cluster(nodes);
  await cluster.first.shell(`(cd /etc/kubernetes
    openssl req -x509 -newkey rsa:2048 -nodes -subj /O=system:masters/CN=admin -CA pki/ca.crt -CAkey pki/ca.key \\
      -keyout admin.key -out admin.crt)`);
  await cluster.eventually('get --raw /readyz');
  return cluster;
}

async function fill(cluster: Cluster): Promise<void> {
  const metadata = { name: 'first', namespace: 'shop' };
  await cluster.kubectl('create namespace shop');
  await cluster.kubectl('create deployment web -n shop --image=web');
  await cluster.kubectl('create -f -', WIDGETS);
  await cluster.eventually('create -f -', { apiVersion: 'example.com/v1', kind: 'Widget', metadata, size: 7 });
  const bytes = Buffer.from(Array.from({ length: 700_000 }, (_, at) => at % 251)).toString('base64');
  await cluster.kubectl('create -f -', { apiVersion: 'v1', kind: 'Secret', metadata, data: { bytes } });
  // An event has a lease.
  await cluster.kubectl('create -f -', { apiVersion: 'v1', kind: 'Event', metadata, involvedObject: metadata });
}

async function thereAndBack(t: TestContext, size: number): Promise<void> {
  const cluster = await startCluster(t, size);
  await fill(cluster);
  const start: Item = JSON.parse(await cluster.kubectl('create configmap start -n shop -o json'));
  await cluster.kubectl('create configmap at-etcd -n shop');
  const events = ['ADDED at-etcd'];
  for (const [server, direction] of [['quorate'], ['etcd', commandsIn(section('## Back to etcd'))]] as const) {
    const before = await cluster.objects();
    assert.equal(new Set(before.map(({ kind }) => kind)).size, KINDS.split(',').length);
    await cluster.move(t, direction);
    assert.deepEqual(await cluster.servers(), Array(size).fill(server));
    assert.deepEqual(await cluster.objects(), before);

    // An update names the resource version that the object had before the move.
    const widget = before.find(({ kind }) => kind === 'Widget');
    await cluster.kubectl('replace -f -', { ...widget, at: server });
    await assert.rejects(cluster.kubectl('replace -f -', { ...widget, at: 'stale' }), /Conflict/);
    await cluster.kubectl(`create configmap moved-to-${server} -n shop`);
    await cluster.kubectl(`label configmap start -n shop ${server}=seen`);
    events.push(`ADDED moved-to-${server}`, 'MODIFIED start');
    assert.deepEqual(await cluster.eventsAfter(start.metadata.resourceVersion), events);
  }

  const compare = 'REV=$(revision); keys > after.txt; cmp -s before.txt after.txt || echo differs';
  assert.equal(await cluster.first.shell(compare), 'differs\n');
}

describe('migrating a kubeadm cluster', {
  skip: skipWithout('kube-apiserver') || skipWithout('go'),
}, () => {
  for (const size of shareOf([3, 1])) {
    const nodes = size === 1 ? 'is one control-plane node' : 'are three control-plane nodes';
    it(`preserves every object when there ${nodes}`, (t) => thereAndBack(t, size));
  }
});
