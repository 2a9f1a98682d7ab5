/** A member that is added as a voter begins as a learner. Clients must take that time for its start. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { connect } from '@quorate/client';
import { GRPC_CODES } from '@quorate/proto';
import { EtcdServers, freePorts, QUORATE_ETCD, waitUntil } from '@quorate/testkit';
import { STEADY_FLAGS } from '@quorate/testkit/processes/etcd-servers';
import { Link } from '@quorate/testkit/servers/link';

test('a newly added voter does not report ready until it can accept writes', async (t) => {
  const first = await EtcdServers.start({ command: QUORATE_ETCD, flags: STEADY_FLAGS });
  const peerAddress = `127.0.0.1:${(await freePorts(1))[0]}`;
  const link = await Link.to(peerAddress);
  // The delay keeps the promotion from winning every race.
  link.delayMs = 200;
  const url = `http://${link.endpoint}`;
  const flags = {
    ...STEADY_FLAGS,
    name: 'added',
    'listen-peer-urls': `http://${peerAddress}`,
    'initial-advertise-peer-urls': url,
    'initial-cluster': `${first.flagsOf(0)['initial-cluster']},added=${url}`,
    'initial-cluster-state': 'existing',
  };
  const second = await EtcdServers.create({ command: QUORATE_ETCD, flags });
  t.after(() => Promise.all([first.stop(), second.stop(), link.close()]));
  await using store = await connect(first.endpoints);
  assert.equal((await waitUntil(() => store.client.cluster.add([url]))).isLearner, false);

  const added = second.member(0);
  added.start();
  const refusals = new Set<string>();
  await waitUntil(async () => {
    const wasReady = added.logText(1_000).includes('ready to serve');
    const response = await fetch(`http://${added.address}/v3/kv/put`, { method: 'POST', body: '{"key":"YQ=="}' });
    const { code } = (await response.json()) as { code?: number };
    if (!response.ok) refusals.add(`code ${code}, ready: ${wasReady}`);
    return response.ok && wasReady;
  });
  assert.deepEqual([...refusals], [`code ${GRPC_CODES.UNAVAILABLE}, ready: false`]);
});
