/** The failures of the drill, and their cures. */
import assert from 'node:assert/strict';
import path from 'node:path';
import { connect } from '@quorate/client';
import type { ExampleCluster, Page } from '../common/example-cluster.js';

export interface Failure {
  readonly name: string;
  readonly alert: string;
  readonly severity: 'critical' | 'warning';
  readonly cause: (cluster: ExampleCluster) => Promise<unknown>;
  /** Follows the page that the received alert names. */
  readonly cure: (cluster: ExampleCluster, page: Page) => Promise<void>;
}

export function crash(files: string): Failure['cause'] {
  return (cluster) => cluster.run(`kill -9 $(cat ${files}); wait $(cat ${files})`, { mayFail: true });
}

function startAgain(diagnosis: RegExp): Failure['cure'] {
  return async (cluster, page) => {
    assert.match(await cluster.run(page.commands('Members are down', 1), { mayFail: true }), diagnosis);
    for (const step of [2, 3]) await cluster.run(page.commands('Members are down', step));
  };
}

export function connectTo(cluster: ExampleCluster): ReturnType<typeof connect> {
  const file = (base: string): string => path.join(cluster.folder, 'certificates', base);
  const tls = { caFile: file('ca.crt'), certFile: file('client.crt'), keyFile: file('client.key') };
  return connect({ endpoints: cluster.endpoints.map((endpoint) => `https://${endpoint}`), tls });
}

/** Runs a worker until the queue has no job left that could run. */
async function drain(cluster: ExampleCluster, name: string, handler: () => void): Promise<void> {
  const store = await connectTo(cluster);
  const queue = store.queue(name, { attempts: 1 });
  const stopping = new AbortController();
  const working = queue.work(handler, { signal: stopping.signal, onFailure: () => {} });
  try {
    await cluster.until('the jobs have run', async () => {
      const { waiting, running } = await queue.counts();
      return waiting + running === 0;
    });
  } finally {
    stopping.abort();
    await working;
    await store.close();
  }
}

export const FAILURES: readonly Failure[] = [
  {
    name: 'all members down',
    alert: 'QuorateClusterDown',
    severity: 'critical',
    cause: crash('node*.pid'),
    cure: startAgain(/refused/i),
  },
  {
    name: 'a lost majority',
    alert: 'QuorateNoLeader',
    severity: 'critical',
    cause: crash('node1.pid node2.pid'),
    cure: startAgain(/keep node3/),
  },
  {
    name: 'a full quota',
    alert: 'QuorateQuotaFull',
    severity: 'critical',
    cause: (cluster) => {
      let count = 0;
      return cluster.until('the store is full', async () => {
        const { err } = await cluster.ask(0, 'put', `cache/${count++}`, 'x'.repeat(200_000));
        return err.includes('space');
      });
    },
    cure: async (cluster, page) => {
      assert.match(await cluster.run(page.commands('Find what fills the store', 3)), /^ *\d+ cache/);
      await cluster.run(page.commands('Make room'));
    },
  },
  {
    name: 'a failing backup',
    alert: 'QuorateBackupBehind',
    severity: 'critical',
    cause: (cluster) => cluster.run('umount --lazy backup; quorate put order 1'),
    cure: async (cluster, page) => {
      assert.match(await cluster.run(page.commands('The backup fails', 1)), /failing.*mount/);
      await cluster.run('mount --bind share backup');
    },
  },
  {
    name: 'a queue without workers',
    alert: 'QuorateQueueHasNoWorker',
    severity: 'critical',
    cause: (cluster) => cluster.run('quorate queue add mail 1'),
    cure: async (cluster, page) => {
      assert.match(await cluster.run(page.commands('Jobs wait', 1)), /^mail /m);
      await cluster.run(page.commands('Jobs wait', 2));
    },
  },
  {
    name: 'dead letters',
    alert: 'QuorateQueueHasDeadLetters',
    severity: 'warning',
    cause: async (cluster) => {
      await cluster.run('quorate queue add webhooks 1');
      await drain(cluster, 'webhooks', () => {
        throw new Error('HTTP 502');
      });
    },
    cure: async (cluster, page) => {
      assert.match(await cluster.run(page.commands('Jobs have failed', 1)), /HTTP 502/);
      await cluster.run(page.commands('Jobs have failed', 2));
      await drain(cluster, 'webhooks', () => {});
    },
  },
];
