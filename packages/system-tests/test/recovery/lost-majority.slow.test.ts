/**
 * Tests both recovery procedures in docs/operating/emergencies/lost-majority.md after two of three members are
 * permanently lost.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import path from 'node:path';
import { after, afterEach, before, describe, it } from 'node:test';
import { promisify } from 'node:util';
import { type ProcessCluster, ProcessMember } from '@quorate/testkit';
import { quorate } from '@quorate/testkit/servers/command-line';
import { expectStatus, serveCommand, startCluster } from '../common/support.js';

const run = promisify(execFile);

describe('recovery after losing two of three members', () => {
  let cluster: ProcessCluster;
  let survivor: ProcessMember;
  let successor: ProcessMember | undefined;

  before(async () => {
    cluster = await startCluster({ size: 3 });
    survivor = cluster.member('node3');
    expectStatus(await survivor.call({ method: 'PUT', path: '/key/a', body: { value: 'kept' } }), 201);
    await cluster.waitConverged();
    for (const name of ['node1', 'node2']) {
      const lost = cluster.member(name);
      await lost.kill('SIGKILL');
      lost.wipe();
    }
  });
  afterEach(async () => {
    await successor?.kill('SIGKILL');
    const joined = cluster.member('node2');
    await joined.kill('SIGKILL');
    joined.wipe();
  });
  after(() => cluster?.stop());

  /** Restarts the surviving member with the given data directory and flags. */
  function startAgain(dataDirectory: string, ...flags: readonly string[]): ProcessMember {
    const { name, address, peerAddress } = survivor;
    const command = [...serveCommand(), '--env-file', path.join(cluster.folder, `${name}.env`), ...flags];
    successor = new ProcessMember({
      name,
      address,
      peerAddress,
      dataDirectory,
      command,
      workingFolder: cluster.folder,
    });
    successor.start();
    return successor;
  }

  /** Checks that the member accepts writes, still has its data, and lets a new member join. */
  async function goesOn(member: ProcessMember): Promise<void> {
    await member.waitReady();
    const read = await member.call({ method: 'GET', path: '/key/a' });
    assert.equal(read.kind === 'answer' && read.body, '{ "a" : "kept" }');
    expectStatus(await member.call({ method: 'PUT', path: '/key/b', body: { value: 'new' } }), 201);
    const joining = cluster.member('node2');
    joining.start();
    await joining.waitReady();
    expectStatus(await joining.call({ method: 'GET', path: '/key/b' }), 200);
  }

  it('a backup taken from the surviving member can be restored as a new cluster', async () => {
    await survivor.waitLog(/no leader: .*docs\/operating\/emergencies\/lost-majority\.md/);
    const put = await quorate(['put', 'c', 'x', '--timeout', '3s', '-e', survivor.address]);
    assert.equal(put.code, 4, put.err);
    assert.match(
      put.err,
      /no leader: .* let one member continue alone .*docs\/operating\/emergencies\/lost-majority\.md/,
    );
    const backup = path.join(cluster.folder, 'backup.db');
    const saved = await quorate(['snapshot', 'save', backup, '--stale', '-e', survivor.address]);
    assert.equal(saved.code, 0, saved.err);
    await survivor.kill('SIGTERM');
    const folder = path.join(cluster.folder, 'restored');
    const peerUrl = `http://${survivor.peerAddress}`;
    const [program = '', bin = ''] = serveCommand();
    const place = ['--data-dir', folder, '--name', survivor.name, '--initial-advertise-peer-urls', peerUrl];
    await run(program, [bin, 'snapshot', 'restore', backup, ...place]);
    await goesOn(startAgain(folder, '--data-dir', folder));
  });

  it('the surviving member can be forced to continue as a single-member cluster', async () => {
    const before = new Date().toISOString();
    await goesOn(startAgain(survivor.dataDirectory, '--force-new-cluster'));
    // The lost members may have committed writes that the survivor has never seen.
    const ask = (...argv: readonly string[]) => quorate([...argv, '-e', survivor.address]);
    for (const argv of [['export'], ['undo', '--prefix', '', '--yes']]) {
      const { code, err } = await ask(...argv, '--at', before);
      assert.equal(code, 1);
      assert.match(
        err,
        /has revision 2 for that time, but may lack writes from before .*, when a new cluster was forced/,
      );
    }
    const warned = async (revision: string) =>
      (await ask('undo', '--prefix', '', '--dry-run', '--revision', revision)).err;
    assert.equal(await warned('1'), '');
    assert.match(
      await warned('3'),
      /was forcibly recreated or rolled back at .*, so revision 3 may have referred to a different state/,
    );
  });
});
