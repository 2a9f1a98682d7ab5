/** Tests when a member that gives way to a second cluster serves clients again. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import { type Member, openStandalone } from '@quorate/member';
import { runEtcd } from '@quorate/testkit/servers/server';
import type { Log } from '../src/startup/log.js';
import { ForeignClusterTracker, SplitBrainDetector } from '../src/startup/split-brain-detector.js';

/**
 * Watches a second cluster of three voters, which reports the next of `leaders` in each round, or no status for
 * undefined. Resolves with whether the member gave way before each round and after the last.
 */
async function gaveWay(
  t: TestContext,
  { member, dir }: { readonly member: Member; readonly dir?: string },
  leaders: readonly (number | undefined)[],
): Promise<readonly boolean[]> {
  const members = [1, 2, 3].map((id) => ({ id, name: `other${id}`, peerAddress: `other${id}:2380`, voter: true }));
  const other = { id: 1, name: 'other1', clusterId: member.cluster.status().clusterId + 1, members };
  const health: { misplaced: string | undefined } = { misplaced: undefined };
  const seen: boolean[] = [];
  const server = createServer();
  const asked = new Promise<void>((resolve) => {
    server.on('request', (_request, response) => {
      const leaderId = leaders[seen.length];
      if (seen.push(health.misplaced !== undefined) > leaders.length) resolve();
      response
        .setHeader('connection', 'close')
        .end(JSON.stringify(leaderId === undefined ? {} : { ...other, leaderId }));
    });
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  t.after(() => void server.close());
  const addresses = [`127.0.0.1:${(server.address() as AddressInfo).port}`];
  const log = { info: () => {}, error: () => {} } as unknown as Log;
  const options = { member, dir, addresses, callers: new ForeignClusterTracker(), access: {}, log, health };
  const watch = new SplitBrainDetector({ ...options, isShutOut: () => false });
  watch.watch();
  await asked;
  watch.close();
  return seen;
}

test('split-brain detection', { concurrency: true }, async (t) => {
  const { member } = await runEtcd(t);
  const dir = mkdtempSync(path.join(tmpdir(), 'quorate-giving-way-'));
  t.after(() => rmSync(dir, { recursive: true }));
  await Promise.all([
    t.test('a member keeps refusing clients while the other cluster is reachable but has no leader', async () => {
      assert.deepEqual(await gaveWay(t, { member }, [1, 1, 0, 0]), [false, false, true, true, true]);
    }),
    t.test('a restarted member refuses clients until it fails to reach the other cluster twice in a row', async () => {
      assert.deepEqual(await gaveWay(t, { member, dir }, [1, 1]), [false, false, true]);
      assert.deepEqual(await gaveWay(t, { member, dir }, [undefined, undefined]), [true, true, false]);
      assert.deepEqual(await gaveWay(t, { member, dir }, []), [false]);
    }),
    t.test('a joining member stops refusing clients when the other cluster loses its leader', async () => {
      const behind = openStandalone();
      t.after(() => behind.close());
      Object.defineProperty(behind.executor, 'behind', { value: 'joining' });
      const status = behind.cluster.status();
      Object.assign(behind.cluster, { status: () => ({ ...status, id: status.id + 1 }) });
      assert.deepEqual(await gaveWay(t, { member: behind }, [1, 1, 0, 0]), [false, false, true, true, false]);
    }),
    t.test(
      'a voter that has served no read keeps refusing clients when the other cluster loses its leader',
      async () => {
        const restarted = openStandalone();
        t.after(() => restarted.close());
        Object.defineProperty(restarted.executor, 'behind', { value: 'restarted' });
        assert.deepEqual(await gaveWay(t, { member: restarted }, [1, 1, 0, 0]), [false, false, true, true, true]);
      },
    ),
  ]);
});
