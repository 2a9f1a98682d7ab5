/** Tests that a data directory can be used by only one member, and by only one process at a time. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { freePorts, type ProcessCluster, ProcessMember } from '@quorate/testkit';
import { expectStatus, serveCommand, startCluster } from '../common/support.js';

/** Command prefix that starts a process in a new PID namespace. As in a container, the process gets id 1. */
const CONTAINER = ['unshare', '-r', '--kill-child=KILL', '-pf', '--mount-proc'];
const containerSkip =
  spawnSync(CONTAINER[0] as string, [...CONTAINER.slice(1), 'true']).status === 0 ? false : 'no namespaces here';

describe('data directory locking', () => {
  let cluster: ProcessCluster;
  const others: ProcessMember[] = [];
  before(async () => {
    cluster = await startCluster({ size: 1 });
  });
  after(async () => {
    await Promise.all(others.map((other) => other.kill('SIGKILL')));
    await cluster?.stop();
  });

  /**
   * Starts a second process that uses node1's data directory but a different member name. `wrapper` is a command prefix
   * for that process.
   */
  async function intruder(name: string, wrapper: readonly string[] = []): Promise<ProcessMember> {
    const owner = cluster.member('node1');
    const [httpPort = 0, peerPort = 0] = await freePorts(2);
    const address = `127.0.0.1:${httpPort}`;
    const peerAddress = `127.0.0.1:${peerPort}`;
    const settings = {
      listen: address,
      'peer-listen': peerAddress,
      'data-dir': owner.dataDirectory,
      name,
      bootstrap: 'true',
      'log-format': 'text',
    };
    const flags = Object.entries(settings).flatMap(([flag, value]) => [`--${flag}`, value]);
    const member = new ProcessMember({
      name,
      address,
      peerAddress,
      dataDirectory: owner.dataDirectory,
      command: [...wrapper, ...serveCommand(), ...flags],
      workingFolder: path.dirname(owner.dataDirectory),
    });
    others.push(member);
    return member;
  }

  it('a second process cannot open a data directory that is in use', async () => {
    const second = await intruder('node1');
    second.start();
    const exit = await second.waitExit();
    assert.notEqual(exit.code, 0);
    assert.match(second.logText(10), /in use|locked/);
    assert.ok(second.logText(10).includes(cluster.member('node1').dataDirectory), second.logText(10));
    const owner = cluster.member('node1');
    expectStatus(await owner.call({ method: 'PUT', path: '/key/a', body: { value: 'b' } }), 201);
  });

  it('another container cannot open a data directory that is in use', { skip: containerSkip }, async () => {
    const second = await intruder('node1', CONTAINER);
    second.start();
    const exit = await second.waitExit();
    assert.notEqual(exit.code, 0);
    assert.match(second.logText(10), /in use|locked/);
  });

  it('after kill -9, a data directory can be reopened only under the same member name', async () => {
    const owner = cluster.member('node1');
    await owner.kill('SIGKILL');
    const stranger = await intruder('stranger');
    stranger.start();
    const exit = await stranger.waitExit();
    assert.notEqual(exit.code, 0);
    assert.match(stranger.logText(10), /belongs to member "node1" and cannot be used by "stranger"/);
    owner.start();
    await cluster.waitReady();
    const read = await owner.call({ method: 'GET', path: '/key/a' });
    assert.equal(read.kind === 'answer' && read.body, '{ "a" : "b" }');
  });
});
