/** Tests when a member that gives way to a second cluster serves clients again. */
import assert from 'node:assert/strict';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { test } from 'node:test';
import { runEtcd } from '@quorate/testkit/servers/server';
import type { Log } from '../src/run/log.js';
import { ForeignCallers, SecondClusterWatch } from '../src/run/second-cluster-watch.js';

test('a member goes on giving way while the second cluster elects a leader', async (t) => {
  const { member } = await runEtcd(t);
  const members = [1, 2, 3].map((id) => ({ id, name: `other${id}`, peerAddress: `other${id}:2380`, voter: true }));
  const other = { ...member.cluster.status(), clusterId: member.cluster.status().clusterId + 1, members };
  const health: { misplaced: string | undefined } = { misplaced: undefined };
  const leaders = [1, 1, 0];
  // Each entry tells whether the member gave way when a round began.
  const gaveWay: boolean[] = [];
  const server = createServer();
  const asked = new Promise<void>((resolve) => {
    server.on('request', (_request, response) => {
      gaveWay.push(health.misplaced !== undefined);
      const leaderId = leaders.shift();
      if (leaderId === undefined) resolve();
      response.setHeader('connection', 'close').end(JSON.stringify({ ...other, leaderId }));
    });
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  t.after(() => void server.close());
  const addresses = [`127.0.0.1:${(server.address() as AddressInfo).port}`];
  const log = { info: () => {}, error: () => {} } as unknown as Log;
  const callers = new ForeignCallers();
  const watch = new SecondClusterWatch({ member, addresses, callers, access: {}, isShutOut: () => false, log, health });
  t.after(() => watch.close());
  watch.watch();
  await asked;
  assert.deepEqual(gaveWay, [false, false, true, true]);
});
