/**
 * One test's namespace and nodes in a real control plane, with the release `quorate`. The nodes have no kubelet, so
 * this file reports their pods as ready, and confirms deletions.
 */
import assert from 'node:assert/strict';
import { setTimeout as delay } from 'node:timers/promises';
import { Page } from '../common/example-cluster.js';
import { mayDestroy } from '../pasted/blocks.js';
import type { ControlPlane } from './control-plane.js';
import { CHART } from './tools.js';

const REPORT_EVERY_MS = 250;
let namespaces = 0;

export interface Pod {
  readonly metadata: { readonly name: string; readonly uid: string; readonly deletionTimestamp?: string };
  readonly spec: { readonly nodeName?: string; readonly restartPolicy: string };
  readonly status: { readonly conditions?: readonly { readonly type: string; readonly status: string }[] };
}

interface StatefulSet {
  readonly metadata: { readonly generation: number };
  readonly spec: { readonly replicas: number };
  readonly status: Readonly<Record<'observedGeneration' | 'replicas' | 'readyReplicas' | 'updatedReplicas', number>>;
}

export class Namespace {
  readonly name: string;
  /** The names of pods that run, but are not ready. */
  readonly broken: Set<string> = new Set();
  /** Commands that run before each step of the manual, which gets a new shell. */
  preamble = '';
  readonly #plane: ControlPlane;
  #isClosed = false;
  #reporting: Promise<void> | undefined;

  private constructor(plane: ControlPlane) {
    namespaces += 1;
    this.name = `test-${namespaces}`;
    this.#plane = plane;
  }

  /**
   * Makes a node for each zone, with its index at the end of its name. "" is no zone. The first node has far more room
   * than the others.
   */
  static async create(plane: ControlPlane, zones: readonly string[]): Promise<Namespace> {
    const space = new Namespace(plane);
    await plane.call('POST', '/api/v1/namespaces', {
      metadata: {
        name: space.name,
        labels: { 'pod-security.kubernetes.io/enforce': 'restricted' },
        annotations: { 'scheduler.alpha.kubernetes.io/node-selector': `test=${space.name}` },
      },
    });
    for (const [index, zone] of zones.entries()) {
      const name = `${space.name}-${index}`;
      const labels = {
        test: space.name,
        'kubernetes.io/hostname': name,
        'topology.kubernetes.io/zone': zone || undefined,
      };
      const capacity = index === 0 ? { cpu: 64, memory: '256Gi', pods: 99 } : { cpu: 1, memory: '2Gi', pods: 99 };
      await plane.call('POST', '/api/v1/nodes', { metadata: { name, labels }, status: { capacity } });
    }
    const account = `/api/v1/namespaces/${space.name}/serviceaccounts/default`;
    await plane.until(() => plane.call('GET', account), 'the controllers have seen the namespace');
    space.#reporting = space.#keepReporting();
    return space;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#reporting;
  }

  /** Runs commands for which kubectl and Helm use this namespace. */
  shell(commands: string): Promise<string> {
    const select = `export HELM_NAMESPACE=${this.name}; kubectl() { command kubectl --namespace ${this.name} "$@"; }`;
    return this.#plane.shell(`${select}\n${commands}`);
  }

  /**
   * Runs a step of a page of the manual. A step that may destroy something is pasted a second time, which may fail, but
   * must keep every volume.
   */
  async follow(heading: string, step: number, page = 'kubernetes'): Promise<string> {
    const commands = new Page(page).commands(heading, step).replaceAll(' --namespace quorate', '');
    const paste = (): Promise<string> => this.shell(`${this.preamble}\n${commands}`);
    const output = await paste();
    if (!mayDestroy(commands)) return output;

    const before = await this.#claimIds();
    await paste().catch(() => '');
    const after = await this.#claimIds();
    assert.ok(
      before.every((id) => after.includes(id)),
      `a volume is lost at the second paste of ${commands}`,
    );
    return output;
  }

  /** The present chart gets `trustedNetwork`, without which it would demand users. */
  install(values: string, chart: string = CHART): Promise<string> {
    const access = chart === CHART ? '--set trustedNetwork=true' : '';
    return this.shell(`helm install quorate '${chart}' ${access} --set '${values}'`);
  }

  upgrade(values: string, flags = ''): Promise<string> {
    return this.shell(`helm upgrade quorate '${CHART}' --reuse-values --set '${values}' ${flags}`);
  }

  field(object: string, jsonPath: string): Promise<string> {
    return this.shell(`kubectl get ${object} --output 'jsonpath={${jsonPath}}'`);
  }

  /** The pods in the order of their names. */
  async pods(): Promise<readonly Pod[]> {
    const list = await this.#plane.call('GET', `/api/v1/namespaces/${this.name}/pods`);
    return (JSON.parse(list) as { readonly items: readonly Pod[] }).items;
  }

  async podIds(): Promise<readonly string[]> {
    return (await this.pods()).map(({ metadata }) => metadata.uid);
  }

  /**
   * Waits until the StatefulSet has exactly its pods, and `ready` of them are ready. By default, all must be ready and
   * up to date.
   */
  async settle(ready?: number): Promise<void> {
    const route = `/apis/apps/v1/namespaces/${this.name}/statefulsets/quorate`;
    await this.#plane.until(
      async () => {
        await delay(REPORT_EVERY_MS);
        const { metadata, spec, status } = JSON.parse(await this.#plane.call('GET', route)) as StatefulSet;
        if (status.observedGeneration !== metadata.generation || status.replicas !== spec.replicas) return false;
        if (ready !== undefined) return (status.readyReplicas || 0) === ready;
        return status.readyReplicas === spec.replicas && status.updatedReplicas === spec.replicas;
      },
      `${ready ?? 'all'} pods of ${this.name} are ready`,
    );
  }

  /** The ids of the volume claims that are not being deleted. */
  async #claimIds(): Promise<readonly string[]> {
    const list = await this.#plane.call('GET', `/api/v1/namespaces/${this.name}/persistentvolumeclaims`);
    const { items } = JSON.parse(list) as { readonly items: readonly Pick<Pod, 'metadata'>[] };
    return items.filter(({ metadata }) => !metadata.deletionTimestamp).map(({ metadata }) => metadata.uid);
  }

  async #keepReporting(): Promise<void> {
    for (; !this.#isClosed; await delay(REPORT_EVERY_MS)) {
      // A controller may delete a pod at any time, and the next round tries again.
      const pods = await this.pods().catch(() => []);
      await Promise.allSettled(pods.map((pod) => this.#report(pod)));
    }
  }

  async #report({ metadata: { name, uid, deletionTimestamp }, spec, status }: Pod): Promise<void> {
    if (spec.nodeName === undefined) return;
    const route = `/api/v1/namespaces/${this.name}/pods/${name}`;
    if (deletionTimestamp !== undefined) {
      await this.#plane.call('DELETE', route, { gracePeriodSeconds: 0, preconditions: { uid } });
      return;
    }
    const phase = spec.restartPolicy === 'Never' ? 'Succeeded' : 'Running';
    const ready = phase === 'Running' && !this.broken.has(name) ? 'True' : 'False';
    if (status.conditions?.find(({ type }) => type === 'Ready')?.status === ready) return;
    const conditions = [{ type: 'Ready', status: ready }];
    await this.#plane.call('PATCH', `${route}/status`, { metadata: { uid }, status: { phase, conditions } });
  }
}
