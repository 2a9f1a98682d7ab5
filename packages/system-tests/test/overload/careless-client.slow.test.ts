/**
 * Sends a careless client to the routes, gRPC methods and calls of the web page: to all in the nightly run, and
 * otherwise to a share. The list comes from the server, so that a new one is covered by itself.
 */

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { statSync } from 'node:fs';
import path from 'node:path';
import { it, type TestContext } from 'node:test';
import { Worker } from 'node:worker_threads';
import { Client } from '@quorate/client';
import { SERVICES } from '@quorate/proto';
import { CONDITION_TIMEOUT_MS, ProcessCluster, type ProcessMember, shareOf, TestCa, waitUntil } from '@quorate/testkit';
import { storeOf } from '@quorate/testkit/common/store-of';
import { quorate } from '@quorate/testkit/servers/command-line';
import { shortLivedCommand } from '../common/support.js';
import { allTargets, CarelessClient, LARGE, type Target } from './careless-client.js';
import type { Experience } from './second-user.js';

const MIB = 1024 * 1024;
const HEAP_MIB = 128;
const STRANGER_BYTES = 5 * MIB;
const PROBE_BYTES = 4 * MIB;
const PASSWORD = 'a good password';

async function addUsers(root: Client): Promise<readonly [anna: string, bert: string]> {
  const add = async (name: string, access: 'read' | 'readwrite', prefix: string): Promise<string> => {
    await root.auth.addUser(name, PASSWORD);
    await root.auth.addRole(name);
    await root.auth.grantPermission(name, access, { prefix });
    await root.auth.grantRole(name, name);
    return (await root.call(SERVICES['etcdserverpb.Auth'].Authenticate, { name, password: PASSWORD })).token;
  };
  return [await add('anna', 'read', ''), await add('bert', 'readwrite', 'bert')];
}

async function metric(member: ProcessMember, name: string): Promise<number> {
  const result = await member.call({ method: 'GET', path: '/metrics', timeoutMs: CONDITION_TIMEOUT_MS });
  assert.ok(result.kind === 'answer', JSON.stringify(result));
  const line = result.body.split('\n').find((one) => one.startsWith(`${name} `));
  return Number(line?.slice(name.length) ?? assert.fail(`no metric ${name}`));
}

const requestBytes = (member: ProcessMember, what: string): Promise<number> =>
  metric(member, `quorate_budget_${what}{resource="request_bytes"}`);

/** The test's counts are small, because the requests add up: the client closes none that the member leaves open. */
async function burden(client: CarelessClient, target: Target, isHttp2: boolean): Promise<void> {
  if (target.isGrpc) client.reconnect();
  const inputs = ['unfinished', 'large', ...Array<'greedy'>(target.isGrpc ? 10 : 2).fill('greedy')] as const;
  await Promise.all(inputs.map((input) => client.send(target, input, isHttp2)));
}

/**
 * Thousands of small requests at once, and enough large ones to exceed the heap, where the member keeps them for long.
 */
async function flood(client: CarelessClient): Promise<void> {
  const targets = allTargets().filter((one) => /^\/(?:etcdserverpb\.(?:Watch|KV\/Range)|v3\/watch)/.test(one.path));
  for (const target of targets) {
    client.reconnect();
    await Promise.all(Array.from({ length: 1500 }, () => client.send(target, 'greedy', true)));
    client.reconnect();
    for (let count = 0; count < 40; count += 1) await client.send(target, 'large', target.isGrpc);
  }
}

async function start(t: TestContext, ca: TestCa): Promise<ProcessCluster> {
  const { certFile, keyFile } = ca.issue('member', 'server');
  const cluster = await ProcessCluster.create({
    // Node.js would ignore NODE_OPTIONS in the env file, because the test runner has set that variable.
    command: () => shortLivedCommand().toSpliced(1, 0, `--max-old-space-size=${HEAP_MIB}`),
    size: 2,
    env: {
      // The flood stalls a member for seconds if it gets only a small share of a CPU.
      QUORATE_ELECTION_TIMEOUT: '10s',
      QUORATE_ROOT_PASSWORD: PASSWORD,
      QUORATE_JOIN_TOKEN: 'the-token-of-this-cluster',
      QUORATE_TLS_CERT_FILE: certFile,
      QUORATE_TLS_KEY_FILE: keyFile,
      QUORATE_TLS_PLAIN: 'allowed',
    },
  });
  t.after(() => cluster.stop());
  for (const member of cluster.members) member.start();
  await Promise.all(cluster.members.map((member) => member.waitReady()));
  return cluster;
}

it("a misbehaving client can neither exhaust a member's heap nor lock out other clients", async (t) => {
  const ca = new TestCa(t);
  const cluster = await start(t, ca);
  const leader = cluster.member('node1');
  const root = new Client({ endpoints: [leader.address], auth: { user: 'root', password: PASSWORD } });
  t.after(() => root.close());
  const [anna, bert] = await addUsers(root);
  for (let count = 0; count < 8; count += 1) await storeOf(root).kv.put(`${LARGE}${count}`, 'v'.repeat(MIB));
  const elections = await metric(leader, 'etcd_server_leader_changes_seen_total');
  const limit = await requestBytes(leader, 'limit');
  assert.ok(limit < HEAP_MIB * MIB, 'the member has its small heap');
  const workerData = { address: leader.address, token: bert };
  const second = new Worker(new URL('./second-user.js', import.meta.url), { workerData });
  t.after(() => second.terminate());
  const port = Number(leader.address.split(':').at(-1));
  const clients = [undefined, anna].map((token) => new CarelessClient(port, ca.pair.cert, token));
  t.after(() => clients.map((client) => client.close()));

  const targets = shareOf(allTargets());
  for (const [index, target] of targets.entries()) {
    for (const [turn, client] of clients.entries()) {
      // Each HTTP target gets one of the two callers over HTTP/2.
      await burden(client, target, target.isGrpc || (index + turn) % 2 === 0);
      const what = `the member to let go of unfinished requests to ${target.path}`;
      await waitUntil(() => client.heldBytes <= PROBE_BYTES + (turn === 0 ? STRANGER_BYTES : limit), what);
    }
  }
  for (const client of clients) await flood(client);

  // An operator's work succeeds while the careless client holds all that it can.
  assert.ok((await requestBytes(leader, 'used')) > limit / 2);
  const file = path.join(ca.dir, 'snapshot');
  const saved = await quorate(['snapshot', 'save', file], {
    QUORATE_ENDPOINTS: leader.address,
    QUORATE_USER: `root:${PASSWORD}`,
  });
  assert.equal(saved.code, 0, saved.err);
  assert.ok(statSync(file).size > 8 * MIB);
  const third = await cluster.addMember();
  third.start();
  await third.waitReady();

  second.postMessage('stop', []);
  const [{ waitsMs, failures }] = (await once(second, 'message')) as [Experience];
  const waited = (share: number): number =>
    Math.round(waitsMs.toSorted((a, b) => a - b)[Math.floor(share * (waitsMs.length - 1))] ?? 0);
  const residentMib = Math.round((await metric(leader, 'process_resident_memory_bytes')) / MIB);
  t.diagnostic(
    `${targets.length} targets; the member has ${residentMib} MiB and used ${await metric(leader, 'process_cpu_seconds_total')} s of CPU`,
  );
  t.diagnostic(
    `the second user's ${waitsMs.length} calls took ${waited(0.5)} ms (median), ${waited(0.99)} ms (99 %), ${waited(1)} ms (worst)`,
  );
  assert.deepEqual(failures, []);
  assert.equal(await metric(leader, 'etcd_server_is_leader'), 1);
  assert.equal(await metric(leader, 'etcd_server_leader_changes_seen_total'), elections);
  assert.doesNotMatch(leader.logLines().join('\n'), /internal error/);
  for (const { refusals } of clients) {
    assert.ok(refusals.size > 0);
    for (const text of refusals.keys()) {
      assert.match(text, /(?:allows|at most|limited to|the limit is|too many failed logins, try again in) \d+/);
    }
  }
  for (const client of clients) client.close();
  await waitUntil(async () => (await requestBytes(leader, 'used')) === 0, 'the budget to be free again');
});
