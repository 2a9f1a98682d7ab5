/**
 * Tests which addresses members listen on. Each test sets up its own host names and interfaces in a network namespace.
 */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { networkInterfaces, tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { freePorts, ProcessMember, QUORATE_ETCD } from '@quorate/testkit';
import { serveCommand } from '../common/support.js';

/** Returns a command prefix that enters new namespaces and runs the `prepare` script first. */
function within(namespaces: string, prepare: string): readonly string[] {
  return ['unshare', namespaces, 'sh', '-c', `${prepare} && exec "$@"`, 'sh'];
}

function skipUnless(isPossible: boolean, [program = '', ...words]: readonly string[]): string | false {
  return isPossible && spawnSync(program, [...words, 'true']).status === 0 ? false : 'not possible on this machine';
}

const OWN_NETWORK = within('-rn', 'ip link set lo up');
const hasIpv6 = Object.values(networkInterfaces()).some((all) => all?.some(({ address }) => address === '::1'));

describe('listen addresses', () => {
  let folder: string;
  let ports: readonly number[];
  let member: ProcessMember | undefined;
  before(async () => {
    folder = mkdtempSync(path.join(tmpdir(), 'quorate-interfaces-'));
    ports = await freePorts(4);
    writeFileSync(path.join(folder, 'hosts'), '127.0.0.1 localhost\n::1 localhost\n');
  });
  after(async () => {
    await member?.kill('SIGKILL');
    rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
  });

  function start(
    name: string,
    port: number,
    command: readonly string[],
    env: Record<string, string> = {},
  ): ProcessMember {
    const dataDirectory = path.join(folder, name);
    const address = `127.0.0.1:${port}`;
    member = new ProcessMember({ name, address, peerAddress: '', dataDirectory, command, workingFolder: folder, env });
    member.start();
    return member;
  }

  const twoAddresses = within('-rm', 'mount --bind "$HOSTS" /etc/hosts');
  it('a member bound to localhost listens on both IPv4 and IPv6', {
    skip: skipUnless(hasIpv6, within('-rm', 'true')),
  }, async () => {
    const [clientPort = 0, peerPort = 0] = ports;
    const [client, peer] = [`http://localhost:${clientPort}`, `http://localhost:${peerPort}`];
    const flags = Object.entries({
      name: 'a',
      'data-dir': path.join(folder, 'a'),
      'listen-client-urls': client,
      'advertise-client-urls': client,
      'listen-peer-urls': peer,
      'initial-advertise-peer-urls': peer,
      'initial-cluster': `a=${peer}`,
    }).map(([flag, value]) => `--${flag}=${value}`);
    const command = [...twoAddresses, ...QUORATE_ETCD, ...flags];
    const both = start('a', clientPort, command, { HOSTS: path.join(folder, 'hosts') });
    await both.waitReady();
    for (const host of ['127.0.0.1', '[::1]']) {
      assert.equal((await fetch(`http://${host}:${clientPort}/readyz`)).status, 200, host);
    }
    await both.kill('SIGTERM');
  });

  it('a member listens on all interfaces if its address does not specify a host', {
    skip: skipUnless(true, OWN_NETWORK),
  }, async () => {
    const [, , httpPort = 0, peerPort = 0] = ports;
    const every = start('node1', httpPort, [...OWN_NETWORK, ...serveCommand()], {
      SERVER_ADDRESS: `:${httpPort}`,
      QUORATE_TRUSTED_NETWORK: 'true',
      QUORATE_ADVERTISE: `127.0.0.1:${httpPort}`,
      SERVICE_RAFT_ADDR: `:${peerPort}`,
      QUORATE_PEER_ADVERTISE: `127.0.0.1:${peerPort}`,
      SERVICE_RAFT_LEADER: 'true',
      SERVICE_RAFT_NODE_ID: 'node1',
      SERVICE_RAFT_STORE_DIR: path.join(folder, 'node1'),
      QUORATE_LOG_FORMAT: 'text',
    });
    await every.waitLog(/INFO +ready/);
    assert.equal((await every.kill('SIGTERM')).code, 0);
  });
});
