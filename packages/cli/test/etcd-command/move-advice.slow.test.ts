/** Tests the two accidents of a move: quorate-etcd on etcd's data directory, and etcd on Quorate's. */
import assert from 'node:assert/strict';
import { type SpawnSyncReturns, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import { open } from '@quorate/member';
import { EtcdServers } from '@quorate/testkit';
import { optionalTool } from '@quorate/testkit/common/tools';
import { runEtcdCommand } from '../../src/etcd-command/command.js';

function folderOf(t: TestContext): string {
  const folder = realpathSync(mkdtempSync(path.join(tmpdir(), 'quorate-advice-')));
  t.after(() => rmSync(folder, { recursive: true }));
  return folder;
}

/**
 * Pastes the refusal into a shell, and returns the arguments that `quorate` gets there. A second paste must do nothing.
 */
async function pasteAdvice(dir: string, ...flags: string[]): Promise<readonly string[]> {
  let text = '';
  const print = (more: string): void => void (text += more);
  const io = { env: {}, out: print, err: print };
  const argv = [`--data-dir=${dir}`, '--snapshot-count=10000', ...flags];
  assert.equal(await runEtcdCommand(argv, io as never, () => assert.fail('no server may start')), 1);
  const quorate = `quorate() { printf '%s\\n' "$@"; mkdir "\${4#--data-dir=}"; }`;
  const paste = (): SpawnSyncReturns<string> => spawnSync('sh', ['-c', `${quorate}\n${text}`], { encoding: 'utf8' });
  const { status, stdout, stderr } = paste();
  assert.deepEqual([status, stderr], [0, '']);
  const again = paste();
  assert.deepEqual([again.status, again.stdout], [1, '']);
  return stdout.trimEnd().split('\n');
}

test("the suggested migration commands work when the data directory's path contains shell metacharacters", async (t) => {
  const dir = path.join(folderOf(t), "it's $HOME; `x`");
  mkdirSync(path.join(dir, 'member', 'snap'), { recursive: true });
  mkdirSync(`${dir}.before-quorate`);
  writeFileSync(path.join(dir, 'member', 'snap', 'db'), 'unreadable');
  assert.deepEqual(await pasteAdvice(dir, '--name=a'), [
    'snapshot',
    'restore',
    dir,
    `--data-dir=${dir}.quorate`,
    '--name=a',
    '--initial-cluster=a=http://localhost:2380',
    '--initial-cluster-token=etcd-cluster',
  ]);
  assert.ok(existsSync(path.join(`${dir}.before-quorate-2`, 'member', 'snap', 'db')));
  assert.deepEqual([existsSync(dir), existsSync(`${dir}.quorate`)], [true, false]);
});

test("the printed migration commands include members listed only in etcd's database", async (t) => {
  if (!optionalTool(t, 'etcd')) return;
  const servers = await EtcdServers.start({ command: ['etcd'], members: 2 });
  t.after(() => servers.stop());
  for (const member of servers.members.toReversed()) await member.kill('SIGTERM');
  // A wrong name must not make a member pass for the only one.
  for (const [index, name] of ['m0', 'misspelt'].entries()) {
    const { 'data-dir': dir = '', 'initial-cluster': list } = servers.flagsOf(index);
    const words = await pasteAdvice(dir, `--name=${name}`);
    assert.deepEqual([words[2], words[5]], ['etcd-snapshot.db', `--initial-cluster=${list}`]);
  }
});

test('etcd refuses to start on a Quorate data directory, even one created by an earlier release', async (t) => {
  if (!optionalTool(t, 'etcd')) return;
  const dir = folderOf(t);
  await (await open({ dir, name: 'a' })).close();
  rmSync(path.join(dir, 'member'));
  await (await open({ dir, name: 'a' })).close();
  const url = 'http://127.0.0.1:0';
  const flags = [
    `--data-dir=${dir}`,
    `--listen-peer-urls=${url}`,
    `--listen-client-urls=${url}`,
    `--advertise-client-urls=${url}`,
  ];
  const { status, stderr } = spawnSync('etcd', flags, {
    env: { ...process.env, ETCD_UNSUPPORTED_ARCH: process.arch },
    encoding: 'utf8',
    timeout: 60_000,
  });
  assert.notEqual(status, 0);
  assert.match(stderr, /member.*not a directory/);
});
