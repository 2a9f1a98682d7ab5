/** Tests that a port for metrics takes no password. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { connect } from '@quorate/client';
import { EtcdServers, freePorts, QUORATE_ETCD, waitUntil } from '@quorate/testkit';

async function scrape(address: string, password: string): Promise<string> {
  const headers = { authorization: `Basic ${btoa(`root:${password}`)}` };
  return await (await fetch(`http://${address}/metrics`, { headers })).text();
}

test('the metrics port cannot be used to guess passwords or lock users out', async (t) => {
  const [port = 0] = await freePorts(1);
  const flags = { 'listen-metrics-urls': `http://127.0.0.1:${port}` };
  const servers = await EtcdServers.start({ command: QUORATE_ETCD, flags });
  t.after(() => servers.stop());
  await using store = await connect(servers.endpoints);
  await store.queue('secret').add(0);
  const { auth } = store.client;
  await auth.addUser('root', 'a good password');
  await auth.addRole('root');
  await auth.grantRole('root', 'root');
  await auth.enable();
  const metrics = `127.0.0.1:${port}`;
  await waitUntil(async () => (await scrape(metrics, 'a good password')).includes('\nquorate_queue_ready_jobs 1\n'));
  for (let guess = 0; guess < 10; guess++) await scrape(metrics, `guess ${guess}`);
  assert.match(await scrape(servers.endpoints[0] ?? '', 'a good password'), /queue="secret"/);
});
