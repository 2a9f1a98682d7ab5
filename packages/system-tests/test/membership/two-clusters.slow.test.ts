/** Tests that members with TLS and users notice a second cluster, report that they are not ready, and say why. */
import assert from 'node:assert/strict';
import { appendFileSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { ProcessCluster, ProcessMember } from '@quorate/testkit';
import { quorate } from '@quorate/testkit/servers/command-line';
import { expectStatus, shortLivedCommand } from '../common/support.js';

async function expectYielding(member: ProcessMember, reason: RegExp): Promise<void> {
  await member.waitLog(new RegExp(`${reason.source}.* not ready`));
  const probe = await member.call({ method: 'GET', path: '/readyz' });
  expectStatus(probe, 503);
  assert.match(probe.kind === 'answer' ? probe.body : '', reason);
}

describe('split-brain protection', () => {
  const root = mkdtempSync(path.join(tmpdir(), 'quorate-two-clusters-'));
  const tls = { QUORATE_TLS_DIR: path.join(root, 'certificates') };
  const backup = path.join(root, 'backup.db');
  const login = { ...tls, QUORATE_USER: 'root', QUORATE_PASSWORD: 'the password of root' };
  let cluster: ProcessCluster;
  let first: ProcessMember;
  let others: readonly ProcessMember[];

  before(async () => {
    await quorate(['certificates', '--dir', tls.QUORATE_TLS_DIR]);
    const env = { ...tls, QUORATE_TLS_PLAIN: 'probes', QUORATE_ROOT_PASSWORD: login.QUORATE_PASSWORD };
    cluster = await ProcessCluster.create({ size: 3, command: shortLivedCommand, env, folder: root });
    [first, ...others] = cluster.members as [ProcessMember, ...ProcessMember[]];
    for (const member of cluster.members) member.start();
    for (const member of cluster.members) await member.waitReady();
    const hasVoters = async (): Promise<boolean> => {
      const lists = await Promise.all(
        others.map(({ address }) => quorate(['member', 'list', '--json', '-e', address], login)),
      );
      return lists.every(({ out }) => out.match(/"voter": ?true/g)?.length === 3);
    };
    await cluster.waitFor(hasVoters, 'all members vote');
    const saved = await quorate(['snapshot', 'save', backup, '-e', first.address], login);
    assert.equal(saved.code, 0, saved.err);
  });
  after(async () => {
    await cluster?.stop();
    rmSync(root, { recursive: true, force: true });
  });

  it('[M9] a member started with --force-new-cluster rejects writes while its old cluster is running', async (t) => {
    await first.kill('SIGTERM');
    const command = [...shortLivedCommand(), '--env-file', `${first.dataDirectory}.env`, '--force-new-cluster'];
    const { name, address, peerAddress, dataDirectory } = first;
    const forced = new ProcessMember({ name, address, peerAddress, dataDirectory, command, workingFolder: root });
    t.after(() => forced.kill());
    forced.start();
    await expectYielding(forced, /has two leaders/);
    const put = await cluster.waitFor(async () => {
      const ran = await quorate(['put', 'a', 'lost', '-e', address, '--timeout', '1s'], login);
      return !/no response within|before the deadline/.test(ran.err) && ran;
    }, 'the member responds in time');
    assert.match(put.err, /no leader/);
    const saved = await quorate(['snapshot', 'save', path.join(root, 'forced.db'), '--stale', '-e', address], login);
    assert.equal(saved.code, 0, saved.err);
    const listed = await quorate(['member', 'list', '-e', address], login);
    assert.equal(listed.code, 0, listed.err);
    for (const other of others) await other.waitReady();
  });

  it('[M9] a wiped member does not become ready if its only join address is its own', async () => {
    first.wipe();
    appendFileSync(`${first.dataDirectory}.env`, `SERVICE_RAFT_JOIN_ADDR=${first.address}\n`);
    first.start();
    await first.waitLog(/a running cluster dials this peer address/);
    expectStatus(await first.call({ method: 'GET', path: '/readyz' }), 503);
    for (const other of others) await other.waitReady();
  });

  it('[M9] members do not report ready if each of them restored the backup independently', async () => {
    for (const member of cluster.members) await member.kill();
    for (const member of others) {
      member.wipe();
      const flags = ['--name', member.name, '--initial-advertise-peer-urls', `https://${member.peerAddress}`];
      const restored = await quorate(['snapshot', 'restore', backup, '--data-dir', member.dataDirectory, ...flags]);
      assert.equal(restored.code, 0, restored.err);
      member.start();
    }
    for (const member of others) await expectYielding(member, /at a join address belongs to cluster/);
  });
});
