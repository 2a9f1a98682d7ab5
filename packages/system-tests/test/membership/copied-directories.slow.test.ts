/** Tests starting a member from a copy of its data directory, either instead of the original or alongside it. */
import assert from 'node:assert/strict';
import { cpSync, rmSync } from 'node:fs';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { freePorts, type ProcessCluster, ProcessMember, STEADY_ENV } from '@quorate/testkit';
import { expectStatus, forSeconds, serveCommand, startCluster } from '../common/support.js';

describe('copied data directories', () => {
  let cluster: ProcessCluster;
  let member: ProcessMember;
  let copy: string;

  before(async () => {
    cluster = await startCluster({ size: 3, env: STEADY_ENV });
    member = cluster.member('node3');
    copy = path.join(cluster.folder, 'copy');
    await put('before');
    await takeCopy();
  });
  after(() => cluster?.stop());

  async function takeCopy(): Promise<void> {
    await member.kill('SIGTERM');
    rmSync(copy, { recursive: true, force: true });
    cpSync(member.dataDirectory, copy, { recursive: true });
    member.start();
    await cluster.waitReady();
  }

  async function put(key: string): Promise<void> {
    const answer = await cluster.member('node1').call({ method: 'PUT', path: `/key/${key}`, body: { value: 'x' } });
    expectStatus(answer, 201);
  }

  it('a member refuses to start from an outdated copy of its data directory', async () => {
    for (const key of ['a', 'b', 'c']) await put(key);
    await cluster.waitConverged();
    await member.kill('SIGTERM');
    member.wipe();
    cpSync(copy, member.dataDirectory, { recursive: true });
    member.start();
    assert.equal((await member.waitExit()).code, 1);
    await member.waitLog(/this data directory is a copy/);

    // A move that is declared by mistake still shows, because the leader knows what the member has acknowledged.
    rmSync(path.join(member.dataDirectory, 'last-start'));
    const since = member.logPosition;
    member.start();
    const { code } = await member.waitExit();
    assert.equal(code, 1);
    const said = member.logLines(since).join('\n');
    assert.match(said, /empty directory/);
    assert.doesNotMatch(said, /\bat .*\.js:\d+/);
    // The member's error message tells the operator to restart it with an empty data directory. Check that this advice
    // works.
    member.wipe();
    member.start();
    await cluster.waitReady();
    expectStatus(await member.call({ method: 'GET', path: '/key/c' }), 200);
  });

  it('a duplicate of a running member refuses to start, even if the original is briefly unresponsive', async () => {
    await takeCopy();
    const [httpPort = 0, peerPort = 0] = await freePorts(2);
    const [address, peerAddress] = [`127.0.0.1:${httpPort}`, `127.0.0.1:${peerPort}`];
    const places = ['--listen', address, '--peer-listen', peerAddress, '--data-dir', copy];
    const second = new ProcessMember({
      name: 'copy',
      address,
      peerAddress,
      dataDirectory: copy,
      command: [...serveCommand(), '--env-file', path.join(cluster.folder, 'node3.env'), ...places],
      workingFolder: cluster.folder,
    });
    member.pause();
    second.start();
    try {
      // The stall outlasts the copy's wait for a connection.
      await second.waitLog(/recovered/);
      await forSeconds(1.5);
      member.resume();
      assert.equal((await second.waitExit()).code, 1);
      assert.ok(
        second.logLines(0).join().includes(`is a copy: member node3 was found running at ${member.peerAddress}`),
      );
    } finally {
      await second.kill('SIGKILL');
    }
  });
});
