/**
 * Tests what both servers refuse or warn of at their start: a path with ~ or a variable, a rescued backup, a missing
 * certificate, a huge quota.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir, totalmem } from 'node:os';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import { freePorts, QUORATE_ETCD, shortLived, waitUntil } from '@quorate/testkit';
import { quorate } from '@quorate/testkit/servers/command-line';

const READY = /"ready"| ready\b/;
const TILDE = /~.data begins with ~, which only a shell expands/;

/** Makes a working directory, and runs programs in it. */
async function machine(t: TestContext, program: 'serve' | 'quorate-etcd') {
  const cwd = mkdtempSync(path.join(tmpdir(), 'quorate-start-'));
  const stops: (() => Promise<unknown>)[] = [];
  t.after(() => Promise.all(stops.map((stop) => stop())).then(() => rmSync(cwd, { recursive: true })));
  const [address = '', peer] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
  const urls = [
    `--listen-client-urls=http://${address}`,
    `--advertise-client-urls=http://${address}`,
    `--listen-peer-urls=http://${peer}`,
  ];
  const server =
    program === 'serve' ? [...shortLived('quorate'), 'serve', '--listen', address] : [...QUORATE_ETCD, ...urls];

  /** Resolves when the program has ended or is ready. */
  async function run([file = '', ...words]: readonly string[]) {
    const child = spawn(file, words, { cwd });
    const ended = once(child, 'close');
    const stop = () => {
      child.kill('SIGKILL');
      return ended;
    };
    const seen = { text: '', hasEnded: false, ended, stop, child };
    stops.push(stop);
    child.on('close', () => (seen.hasEnded = true));
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (seen.text += chunk));
    await waitUntil(() => seen.hasEnded || READY.test(seen.text), 'the program ends or is ready');
    return seen;
  }
  const start = (dir: string, ...flags: string[]) => run([...server, '--name=a', `--data-dir=${dir}`, ...flags]);
  return { cwd, address, run, start };
}

for (const program of ['serve', 'quorate-etcd'] as const) {
  test(`${program} refuses to create a store in a directory literally named "~"`, async (t) => {
    const { cwd, start } = await machine(t, program);
    assert.match((await start('~/data')).text, TILDE);
    assert.deepEqual(readdirSync(cwd), []);
    await (await start('~old/data')).stop();
    renameSync(path.join(cwd, '~old'), path.join(cwd, '~'));
    assert.match((await start('~/data')).text, READY);
  });

  test(`${program} refuses to create a directory that is named after a variable`, async (t) => {
    const { cwd, start } = await machine(t, program);
    assert.match((await start('$HOME/data')).text, /has a variable in \$HOME, which only a shell expands/);
    assert.deepEqual(readdirSync(cwd), []);
  });

  test(`${program} refuses to create an empty store while a backup of its deleted data directory exists`, async (t) => {
    const { cwd, start } = await machine(t, program);
    const { ended } = await start('data');
    rmSync(path.join(cwd, 'data'), { recursive: true, maxRetries: 3 });
    await ended;
    const refused = await start('data/');
    const file =
      /saved the data in (\S+), so it will not create an empty store/.exec(refused.text)?.[1] ??
      assert.fail(refused.text);
    assert.deepEqual(await refused.ended, [1, null]);
    assert.match(refused.text, /If other members still have the data, replace the member.*snapshot restore/);
    const neighbour = await start('dat');
    assert.match(neighbour.text, READY);
    await neighbour.stop();
    rmSync(file);
    assert.match((await start('data')).text, READY);
  });

  const outcome = program === 'serve' ? 'refuses to create an empty store' : 'starts empty, as etcd does,';
  test(`${program} ${outcome} if its data directory was deleted during shutdown`, async (t) => {
    const { cwd, start } = await machine(t, program);
    const { child, ended } = await start('data');
    // The server is frozen, so that it cannot exit before its directory is gone.
    child.kill('SIGSTOP');
    child.kill('SIGTERM');
    rmSync(path.join(cwd, 'data'), { recursive: true });
    child.kill('SIGCONT');
    await ended;

    const { text } = await start('data');
    assert.match(text, program === 'serve' ? /data\.rescued-\S+\.db, so it will not create an empty store/ : READY);
  });

  test(`${program} warns at startup if the quota exceeds available memory`, async (t) => {
    const { start } = await machine(t, program);
    for (const bytes of [2 ** 26, totalmem() + 1]) {
      const { text, stop } = await start('data', `--quota${program === 'serve' ? '' : '-backend-bytes'}=${bytes}`);
      assert.match(text, READY);
      assert.equal(text.includes('the quota exceeds the memory'), bytes > totalmem());
      await stop();
    }
  });
}

test('a member refuses to bootstrap a cluster if a backup of its deleted data directory exists', async (t) => {
  const { cwd, start } = await machine(t, 'quorate-etcd');
  writeFileSync(path.join(cwd, 'data.rescued-1-1.db'), '');
  const [a, b, c] = (await freePorts(3)).map((port) => `http://127.0.0.1:${port}`);
  const { text } = await start('data', `--initial-advertise-peer-urls=${a}`, `--initial-cluster=a=${a},b=${b},c=${c}`);
  assert.match(text, /will not create an empty store/);
  assert.doesNotMatch(text, /waiting-for-members/);
});

test('open(), "snapshot restore" and --tls-auto reject a data directory with an unexpanded "~"', async (t) => {
  const { cwd, address, run, start } = await machine(t, 'serve');
  mkdirSync(path.join(cwd, '~', 'data'), { recursive: true });
  assert.match((await start('~/data', '--tls-auto=true')).text, TILDE);
  for (const shared of [false, true]) {
    const code = `import(process.argv[1]).then(({ open }) => open({ dir: '~/data', shared: ${shared} }))`;
    assert.match((await run([process.execPath, '-e', code, import.meta.resolve('@quorate/library')])).text, TILDE);
  }
  await start('data');
  await quorate(['snapshot', 'save', path.join(cwd, 'a.db'), '-e', address]);
  assert.match((await run([...shortLived('quorate'), 'snapshot', 'restore', 'a.db', '--data-dir=~/data'])).text, TILDE);
});

test('a server neither ends its backup nor starts empty beside it, unless it is told to', async (t) => {
  const { cwd, start } = await machine(t, 'serve');
  mkdirSync(path.join(cwd, 'bucket'));
  const flags = [`--backup-url=file://${cwd}/bucket`, '--backup-key-file=none'];
  const first = await start('data', ...flags);
  await waitUntil(() => first.text.includes('backup-full'), 'the bucket has a backup');
  first.child.kill('SIGTERM');
  await first.ended;

  assert.match((await start('data')).text, /has had a continuous backup.*QUORATE_BACKUP_URL=none/);
  assert.match((await start('empty', ...flags)).text, /holds a backup.*QUORATE_RESTORE=required/);
  assert.match((await start('data', '--backup-url=none')).text, READY);

  // The refusal has left nothing that bars a restore by hand.
  const restore = ['backup', 'restore', '--latest', '--data-dir', path.join(cwd, 'empty'), '--name', 'a'];
  const { code, err } = await quorate(restore, { QUORATE_BACKUP_URL: `file://${cwd}/bucket` });
  assert.equal(code, 0, err);
});

test('restoring from a bucket succeeds with a warning if the local emergency backup is not newer', async (t) => {
  const { cwd, address, start } = await machine(t, 'serve');
  mkdirSync(path.join(cwd, 'bucket'));
  const url = `file://${cwd}/bucket`;
  const flags = [`--backup-url=${url}`, '--backup-key-file=none', '--restore=if-empty'];
  const first = await start('data', ...flags);
  // The put must be the last entry. A new member's own entries end with the bucket's generation number, which follows
  // the full backup, and so makes the first log file.
  const uploaded = () => readdirSync(path.join(cwd, 'bucket'), { recursive: true }).join();
  await waitUntil(() => uploaded().includes(`${path.sep}log${path.sep}`), 'the bucket has a log file');
  await quorate(['put', 'order', 'paid', '-e', address]);
  const dryRun = () => quorate(['backup', 'restore', '--revision', '2', '--dry-run'], { QUORATE_BACKUP_URL: url });
  await waitUntil(async () => (await dryRun()).code === 0, 'the put is in the bucket');
  rmSync(path.join(cwd, 'data'), { recursive: true, maxRetries: 3 });
  await first.ended;
  assert.match(readdirSync(cwd).join(), /rescued/);
  const restored = await start('data', ...flags);
  assert.match(restored.text, /a rescued backup lies beside/);
  const { out, err } = await quorate(['get', 'order', '-e', address]);
  assert.equal(out.trim(), 'paid', `${err}\n${restored.text}`);
});

test('restoring from a bucket is refused if the local emergency backup contains newer data', async (t) => {
  const { cwd, address, start } = await machine(t, 'serve');
  mkdirSync(path.join(cwd, 'bucket'));
  const flags = [`--backup-url=file://${cwd}/bucket`, '--backup-key-file=none', '--restore=if-empty'];
  const uploading = await start('data', ...flags);
  await waitUntil(() => uploading.text.includes('backup-full'), 'the bucket has a backup');
  await uploading.stop();
  const { ended } = await start('data', '--backup-url=none');
  await quorate(['put', 'order', 'paid', '-e', address]);
  rmSync(path.join(cwd, 'data'), { recursive: true, maxRetries: 3 });
  await ended;

  const refused = await start('data', ...flags);
  const refusal = /saved the data in (\S+), so it will not restore .* ends at revision 1 instead of 2/;
  rmSync(refusal.exec(refused.text)?.[1] ?? assert.fail(refused.text));
  assert.deepEqual(await refused.ended, [1, null]);
  assert.match((await start('data', ...flags)).text, /"restored"/);
});

test("an abandoned timeline's higher revision does not hide the newer data of a rescued backup", async (t) => {
  const { cwd, address, start } = await machine(t, 'serve');
  const [dir, file] = [path.join(cwd, 'data'), path.join(cwd, 'old.db')];
  mkdirSync(path.join(cwd, 'bucket'));
  const flags = [`--backup-url=file://${cwd}/bucket`, '--backup-key-file=none', '--restore=if-empty'];
  const first = await start('data', ...flags);
  await waitUntil(() => first.text.includes('backup-full'), 'the bucket has a backup');
  await quorate(['snapshot', 'save', file, '-e', address]);
  for (const key of 'abc') await quorate(['put', key, 'mistake', '-e', address]);
  first.child.kill('SIGTERM');
  await first.ended;

  rmSync(dir, { recursive: true });
  await quorate(['snapshot', 'restore', file, '--data-dir', dir, '--name', 'a', '--bump-revision', '0']);
  const restored = await start('data', ...flags);
  await waitUntil(() => restored.text.includes('backup-full'), 'the bucket has a second timeline');
  await restored.stop();
  const { ended } = await start('data', '--backup-url=none');
  await quorate(['put', 'order', 'paid', '-e', address]);
  rmSync(dir, { recursive: true, maxRetries: 3 });
  await ended;

  assert.match((await start('data', ...flags)).text, /ends at revision 1 instead of 2/);
});

test('the error for a missing certificate file says which setting refers to the file', async (t) => {
  const { start } = await machine(t, 'serve');
  assert.match(
    (await start('data', '--tls-dir=tls', '--root-certificate')).text,
    /--tls-dir .*a\.member\.crt cannot be read.*`quorate certificates a`/,
  );
  assert.match(
    (await start('data', '--tls-cert-file=c', '--tls-key-file=k')).text,
    /QUORATE_TLS_CERT_FILE: c cannot be read/,
  );
  const etcd = await machine(t, 'quorate-etcd');
  const flags = [`--listen-client-urls=https://${etcd.address}`, '--cert-file=c', '--key-file=k'];
  assert.match((await etcd.start('data', ...flags)).text, /--cert-file: c cannot be read/);
});
