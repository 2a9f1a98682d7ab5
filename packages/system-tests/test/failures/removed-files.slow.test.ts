/** A cleanup removes the files or the directories of running members. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { open } from '@quorate/member';
import { shareOf } from '@quorate/testkit';
import { quorate } from '@quorate/testkit/servers/command-line';
import { bringAllBack, startCluster, underLoad } from '../common/support.js';

function removeLogs(dir: string): void {
  for (const name of readdirSync(path.join(dir, 'wal'))) rmSync(path.join(dir, 'wal', name));
}

for (const size of [1, 3]) {
  test(`a ${size}-member cluster loses no writes when log files are deleted while it is running`, async (t) => {
    const cluster = await startCluster({ size });
    t.after(() => cluster.stop());
    await underLoad(cluster, async () => {
      const begunMs = performance.now();
      for (const { name } of cluster.members) removeLogs(path.join(cluster.folder, name));
      for (const member of cluster.members) {
        await member.waitLog(/file-replaced.*wal\/\d+\.log/);
        const isWhole = async () => (await member.status())?.fileDamage?.isReplaced === true;
        await cluster.waitFor(isWhole, `${member.name} has replaced every file`);
      }
      t.diagnostic(`replaced after ${Math.round(performance.now() - begunMs)} ms`);
      const { code, out } = await quorate(['status', '--strict', '-e', cluster.addresses().join()]);
      // A replaced file is a warning, because the cluster is whole again.
      assert.equal(code, 0, out);
      assert.equal(out.match(/lost a file .*another program has removed.*rewrote its data/g)?.length, size);
      await Promise.all(cluster.members.map((member) => member.kill('SIGKILL')));
      await bringAllBack(cluster);
    });
  });
}

/** Runs the command at the end of an error, as a shell reads it. */
async function runAdvice(message: string): Promise<void> {
  const command = /run: (quorate .*)$/.exec(message)?.[1] ?? assert.fail(message);
  const script = `quorate() { printf '%s\\n' "$@"; }; ${command}`;
  const words = execFileSync('sh', ['-c', script], { encoding: 'utf8' }).trimEnd().split('\n');
  assert.equal(statSync(words[2] ?? '').mode & 0o777, 0o600);
  const { code, err } = await quorate(words);
  assert.equal(code, 0, err);
}

for (const first of shareOf(['lock-', 'wal', 'identity'])) {
  test(`a member prints a working restore command when its files are deleted (${first}* deleted first)`, async (t) => {
    const cluster = await startCluster({ size: 1 });
    t.after(() => cluster.stop());
    await underLoad(cluster, async () => {
      const member = cluster.members[0] ?? assert.fail();
      const dir = member.dataDirectory;
      const how = { recursive: true, force: true, maxRetries: 3 };
      for (const name of readdirSync(dir)) if (name.startsWith(first)) rmSync(path.join(dir, name), how);
      await member.waitLog(/file-replaced|halted/);
      rmSync(dir, how);
      assert.equal((await member.waitExit()).code, 1);
      assert.equal(existsSync(dir), false);
      await runAdvice(await member.waitLog(/^quorate: this member/));
      await bringAllBack(cluster);
    });
  });
}

test('a member that exits because its data directory was deleted can rejoin after a restart', async (t) => {
  const cluster = await startCluster({ size: 3 });
  t.after(() => cluster.stop());
  await underLoad(cluster, async () => {
    const member = cluster.members[2] ?? assert.fail();
    rmSync(member.dataDirectory, { recursive: true, maxRetries: 3 });
    assert.equal((await member.waitExit()).code, 1);
    await member.waitLog(/If other members still have the data, follow "Replace a lost disk"/);
    assert.match(readdirSync(cluster.folder).join(), /rescued/);
    await bringAllBack(cluster);
  });
});

for (const env of shareOf([{}, { SERVICE_RAFT_LEADER: 'false', QUORATE_BOOTSTRAP_EXPECT: '3' }])) {
  test(`a cluster can be restored after all of its data directories are deleted (${JSON.stringify(env)})`, async (t) => {
    const cluster = await startCluster({ size: 3, env });
    t.after(() => cluster.stop());
    const { members } = cluster;
    const endpoints = ['-e', cluster.addresses().join()];
    await quorate(['put', 'order', 'paid', ...endpoints]);
    await cluster.waitConverged();
    for (const member of members) rmSync(member.dataDirectory, { recursive: true, maxRetries: 3 });
    await Promise.all(members.map((member) => member.waitExit()));
    assert.equal(readdirSync(cluster.folder).filter((name) => name.includes('.rescued-')).length, 3);
    const first = cluster.member('node1');
    const advice = await first.waitLog(/^quorate: this member/);

    for (const member of members) member.start();
    const isRefused = async () =>
      members.some((member) => member.logText(10).includes('will not create an empty store'));
    await cluster.waitFor(isRefused, 'a member refuses to bootstrap');
    await Promise.all(members.map((member) => member.kill('SIGKILL')));

    rmSync(first.dataDirectory, { recursive: true, force: true });
    await runAdvice(advice);
    await bringAllBack(cluster);
    assert.equal((await quorate(['get', 'order', ...endpoints])).out.trim(), 'paid');
  });

  test(`a wiped member does not bootstrap an empty cluster while its peers hold backups (${JSON.stringify(env)})`, async (t) => {
    const cluster = await startCluster({ size: 3, env });
    t.after(() => cluster.stop());
    const [first = assert.fail(), ...others] = cluster.members;
    await first.kill('SIGKILL');
    for (const { dataDirectory } of cluster.members) rmSync(dataDirectory, { recursive: true, maxRetries: 3 });
    await Promise.all(others.map((member) => member.waitExit()));
    for (const member of cluster.members) member.start();
    for (const member of others) await member.waitLog(/will not create an empty store/);
    await cluster.waitFor(
      async () => /WARN .*this member is starting/.test(first.logText(5)),
      'the first member waits',
    );
  });
}

test('an embedded store suggests a working restore command when its data directory is deleted', async (t) => {
  const root = mkdtempSync(path.join(tmpdir(), 'quorate-removed-'));
  const options = { dir: path.join(root, "Ann's $home data"), name: 'my app', trace: { event() {} } };
  let store = await open(options);
  t.after(() => store.close().then(() => rmSync(root, { recursive: true })));
  await store.auth.addUser('ann', 'a long password of Ann');
  await store.kv.put('a', 'b');
  rmSync(options.dir, { recursive: true, maxRetries: 3 });
  await store.close();
  await runAdvice(String(await store.stopped));
  store = await open(options);
  assert.equal(String((await store.kv.get('a'))?.value), 'b');
  assert.deepEqual(await store.auth.users(), ['ann']);
});
