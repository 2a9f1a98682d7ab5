/** Tests two edge cases of peer sockets: a socket that connects to itself, and a host name with several addresses. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { lookup } from 'node:dns/promises';
import { connect } from 'node:net';
import { describe, it } from 'node:test';
import { fileURLToPath } from 'node:url';
import { waitUntil } from '@quorate/testkit/common/waiting';
import { TestMember } from './support.js';

const SOCKETS = fileURLToPath(new URL('../../src/tcp/sockets.js', import.meta.url));

/** A script that dials an ephemeral port until a socket connects to itself, and then starts a server on that port. */
const PROGRAM = `
  import { createServer } from 'node:net';
  const { dialSocket } = await import(${JSON.stringify(SOCKETS)});
  let reason = '';
  for (let tried = 0; tried < 500 && !reason.includes('connected to itself'); tried += 1) {
    await new Promise((resolve) => {
      const socket = dialSocket('127.0.0.1:45000');
      socket.on('error', (error) => { reason = error.message; });
      socket.on('close', resolve);
    });
  }
  console.log(reason);
  createServer().on('error', ({ code }) => console.log(code)).listen(45000, '127.0.0.1', () => {
    console.log('listens');
    process.exit();
  });`;

/** Runs a command in a separate network namespace, with only the loopback interface and six ephemeral ports. */
function inOwnNetwork(...command: readonly string[]): ReturnType<typeof spawnSync> {
  const prepare = 'ip link set lo up && echo "45000 45005" > /proc/sys/net/ipv4/ip_local_port_range && exec "$@"';
  return spawnSync('unshare', ['-rn', 'sh', '-c', prepare, 'sh', ...command], { encoding: 'utf8' });
}

const noNetwork = inOwnNetwork('true').status === 0 ? false : 'network namespaces are not available';

describe('peer sockets', () => {
  it('a socket that accidentally connects to itself is closed', { skip: noNetwork }, () => {
    const { stdout } = inOwnNetwork(process.execPath, '--input-type=module', '--eval', PROGRAM);
    assert.equal(stdout, 'no process is listening on 127.0.0.1:45000: the socket connected to itself\nlistens\n');
  });

  it('a member accepts connections on every address that its host name resolves to', async (t) => {
    const member = await TestMember.start(1, { listenHost: 'localhost' });
    t.after(() => member.network.close());
    for (const { address: host } of await lookup('localhost', { all: true })) {
      const socket = connect({ host, port: member.port });
      t.after(() => socket.destroy());
      await waitUntil(() => !socket.connecting, `${host} answers`);
      assert.equal(socket.remoteAddress, host);
    }
  });
});
