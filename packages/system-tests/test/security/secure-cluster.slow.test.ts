/** Third-party clients use a cluster with mutual TLS on both ports while its certificates are rotated. */

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { type ConnectionOptions, connect } from 'node:tls';
import { promisify } from 'node:util';
import { Client } from '@quorate/client';
import { EtcdServers, freePorts, ProcessMember, QUORATE_ETCD, STEADY_FLAGS, TestCa, waitUntil } from '@quorate/testkit';
import { storeOf } from '@quorate/testkit/common/store-of';
import { optionalTool, skipWithout } from '@quorate/testkit/common/tools';
import { quorate } from '@quorate/testkit/servers/command-line';
import { Etcd3 } from 'etcd3';
import { serveCommand } from '../common/support.js';

const CALLS = 6;
const CLIENTS = 2;

function certificateAt(endpoint: string, options: ConnectionOptions): Promise<string | undefined> {
  return new Promise((resolve, reject) => {
    const { hostname: host, port } = new URL(endpoint);
    const socket = connect({ ...options, host, port: Number(port) }, () => {
      resolve(socket.getPeerX509Certificate()?.toString());
      socket.destroy();
    });
    socket.once('error', reject);
  });
}

test('clients with certificates see no failures while member certificates are rotated', async (t) => {
  const [ca, memberCa] = [new TestCa(t), new TestCa(t, 'CA of members')];
  const [server, member] = [ca.issue('server', 'server'), memberCa.issue('member', 'server')];
  const servers = await EtcdServers.create({
    command: QUORATE_ETCD,
    members: 2,
    scheme: 'https',
    peerScheme: 'https',
    flags: {
      ...STEADY_FLAGS,
      'cert-file': server.certFile,
      'key-file': server.keyFile,
      'trusted-ca-file': ca.caFile,
      'client-cert-auth': 'true',
      'peer-cert-file': member.certFile,
      'peer-key-file': member.keyFile,
      'peer-trusted-ca-file': memberCa.caFile,
      'peer-client-cert-auth': 'true',
    },
  });
  t.after(() => servers.stop());
  const alice = ca.issue('alice', 'client');
  const { endpoints } = servers;
  const tls = { ca: ca.pair.cert, cert: alice.cert, key: alice.key };
  const steady = new Client({ endpoints, tls });
  t.after(() => steady.close());
  for (const one of servers.members) one.start();
  await storeOf(steady).kv.put('a', 'b', { deadlineMs: 30_000 });

  await t.test('etcdctl reads a key using a client certificate', { skip: skipWithout('etcdctl') }, async () => {
    const flags = ['--cacert', ca.caFile, '--cert', alice.certFile, '--key', alice.keyFile];
    const printed = await promisify(execFile)('etcdctl', ['get', 'a', `--endpoints=${endpoints.join()}`, ...flags], {
      env: { ...process.env, ETCDCTL_API: '3' },
    });
    assert.equal(printed.stdout, 'a\nb\n');
  });
  const etcd3 = new Etcd3({
    hosts: [...endpoints],
    // grpc-js would send the IP address as the TLS server name, which Node.js 26 refuses.
    grpcOptions: { 'grpc.ssl_target_name_override': 'localhost' },
    credentials: {
      rootCertificate: Buffer.from(ca.pair.cert),
      privateKey: Buffer.from(alice.key),
      certChain: Buffer.from(alice.cert),
    },
  });
  t.after(() => etcd3.close());
  assert.equal(await etcd3.get('a').string(), 'b');

  const done = { calls: 0, isOver: false };
  const load = Array.from({ length: CLIENTS }, async (_, index) => {
    while (!done.isOver) {
      // Each call opens a new connection, so a handshake may happen while the certificate and key files are half
      // replaced.
      const client = new Client({ endpoints: [endpoints[done.calls % endpoints.length] ?? ''], tls });
      await storeOf(client).kv.put(`load/${index}`, 'x');
      await Promise.all([client.close(), storeOf(steady).kv.get('a'), etcd3.put('c').value('d')]);
      done.calls += 1;
    }
  });
  let newest = server;
  for (let count = 0; done.calls < CALLS; count += 1) {
    newest = ca.issue('server', 'server');
    memberCa.issue('member', 'server');
    // Test both ways of reloading certificates. After every second certificate rotation, send SIGHUP. After the other
    // rotations, the members must notice the new files by themselves.
    for (const index of [0, 1]) if (count % 2 === 0) servers.signal(index, 'SIGHUP');
    await delay(100);
  }
  done.isOver = true;
  await Promise.all(load);
  for (const endpoint of endpoints) {
    await waitUntil(
      async () => (await certificateAt(endpoint, tls)) === newest.cert,
      `${endpoint} has the last certificate`,
    );
  }
});

test('the member list advertises working https URLs when TLS is enabled', async (t) => {
  if (!optionalTool(t, 'etcdctl')) return;
  const workingFolder = mkdtempSync(path.join(tmpdir(), 'quorate-secure-'));
  const certificates = path.join(workingFolder, 'certificates');
  await quorate(['certificates', '--dir', certificates]);
  const [httpPort, peerPort] = await freePorts(2);
  const [address, peerAddress] = [`127.0.0.1:${httpPort}`, `127.0.0.1:${peerPort}`];
  const dataDirectory = path.join(workingFolder, 'node1');
  const member = new ProcessMember({
    name: 'node1',
    address,
    peerAddress,
    dataDirectory,
    command: serveCommand(),
    workingFolder,
    env: {
      SERVER_ADDRESS: address,
      SERVICE_RAFT_ADDR: peerAddress,
      SERVICE_RAFT_NODE_ID: 'node1',
      SERVICE_RAFT_STORE_DIR: dataDirectory,
      SERVICE_RAFT_LEADER: 'true',
      QUORATE_TLS_DIR: certificates,
      QUORATE_ROOT_CERTIFICATE: 'false',
    },
  });
  t.after(async () => {
    await member.kill('SIGKILL');
    rmSync(workingFolder, { recursive: true });
  });
  member.start();
  const file = (name: string): string => path.join(certificates, name);
  const flags = ['--cacert', file('ca.crt'), '--cert', file('client.crt'), '--key', file('client.key')];
  const etcdctl = async (...words: readonly string[]): Promise<string> => {
    const env = { ...process.env, ETCDCTL_API: '3' };
    const all = [...words, `--endpoints=https://${address}`, ...flags];
    return await promisify(execFile)('etcdctl', all, { env }).then(({ stdout, stderr }) => stdout + stderr, String);
  };
  await waitUntil(
    async () => (await etcdctl('member', 'list')).includes(`, https://${peerAddress}, https://${address}, `),
    'both URLs begin with https',
    { evidence: () => member.logText(20) },
  );
  assert.match(await etcdctl('endpoint', 'health', '--cluster'), /is healthy/);

  for (const [env, ...files] of [[{ QUORATE_TLS_DIR: certificates }], [{}, ...flags]] as const) {
    const role = `role ${files.length}`;
    const ask = (...words: readonly string[]): ReturnType<typeof quorate> =>
      quorate([...words, '-e', address, ...files], env);
    assert.equal((await ask('role', 'add', role)).code, 0);
    assert.equal((await ask('role', 'grant-permission', role, 'read', 'jobs/', '--prefix')).err, '');
    assert.match((await ask('role', 'get', role)).out, /^read +prefix jobs\/\n$/);
    assert.equal((await ask('role', 'revoke-permission', role, 'jobs/', '--prefix')).err, '');
  }
});
