/**
 * Snapshots and checks carry origins within cluster version 6, so release 0.6.0 must read the former and take part in
 * the latter.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { it } from 'node:test';
import { promisify } from 'node:util';
import { type ProcessMember, STEADY_ENV } from '@quorate/testkit';
import { quorate } from '@quorate/testkit/servers/command-line';
import { Programs, type Release } from './programs.js';

const OLD = '0.6.0';

it('a 0.6.0 member stays consistent with its peers after receiving a snapshot from the current release', async (t) => {
  const programs = new Programs();
  const env = { ...STEADY_ENV, QUORATE_SNAPSHOT_LOG_BYTES: '1', QUORATE_CLUSTER_VERSION_MAX: '6' };
  const cluster = await programs.cluster(['present', 'present', OLD], env);
  t.after(async () => {
    await cluster.stop();
    programs.remove();
  });
  const [one, two, three] = cluster.members as [ProcessMember, ProcessMember, ProcessMember];
  const succeeds = (at: ProcessMember, ...argv: readonly string[]): Promise<unknown> =>
    cluster.waitFor(async () => (await quorate([...argv, '-e', at.address])).code === 0, argv.join(' '));
  const areEqualUnder = async (leader: ProcessMember): Promise<void> => {
    await succeeds(leader, 'transfer-leadership', leader.name);
    await succeeds(leader, 'check');
  };
  const restart = async (member: ProcessMember, release: Release): Promise<void> => {
    await member.kill('SIGTERM');
    programs.use(member, release);
    member.start();
    await member.waitReady();
  };
  for (const member of cluster.members) member.start();
  for (const member of cluster.members) await member.waitReady();
  await areEqualUnder(one);

  await three.kill('SIGTERM');
  await succeeds(one, 'put', 'key', 'value');
  const missedIndex = (await one.status())?.appliedIndex ?? assert.fail('node1 is up');
  for (const member of [one, two]) {
    await cluster.waitFor(async () => {
      await succeeds(one, 'put', 'filler', 'x'.repeat(1_000));
      return ((await member.status())?.snapshotIndex ?? 0) > missedIndex;
    }, `${member.name} has a snapshot`);
    // A member that has restarted lacks the entries before its snapshot.
    await restart(member, 'present');
  }
  three.start();
  await three.waitReady();
  await areEqualUnder(one);
  assert.match(three.logText(1_000), /snapshot-installed/);

  const backup = path.join(cluster.folder, 'backup.db');
  await succeeds(one, 'snapshot', 'save', backup);
  const restore = ['snapshot', 'restore', backup, '--data-dir', path.join(cluster.folder, 'restored'), '--json'];
  const { stdout } = await promisify(execFile)(process.execPath, [programs.programOf(OLD), ...restore]);
  assert.equal((JSON.parse(stdout) as { keys: number }).keys, 2);

  await one.kill('SIGTERM');
  const files = readdirSync(one.dataDirectory, { recursive: true, withFileTypes: true }).filter((file) =>
    file.isFile(),
  );
  assert.ok(files.some(({ parentPath, name }) => readFileSync(path.join(parentPath, name)).includes('"origin":{')));
  await restart(one, OLD);
  await areEqualUnder(three);
  await areEqualUnder(two);
  for (const member of cluster.members) assert.doesNotMatch(member.logText(1_000), /repair-/);
});
