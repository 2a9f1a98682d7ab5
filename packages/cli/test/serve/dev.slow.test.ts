/** Tests that commands without an endpoint find `quorate dev`. The default endpoint comes first. */
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { quorate, unusedAddress } from '@quorate/testkit/servers/command-line';

const BIN = fileURLToPath(new URL('../../../../server/dist/programs/quorate.js', import.meta.url));

test('commands fall back to a "quorate dev" server unless another server has used the default port', async (t) => {
  const usual = createServer((_request, response) => response.writeHead(404).end());
  const listen = (): Promise<unknown> => once(usual.listen(8888, 'localhost'), 'listening');
  const close = (): Promise<unknown> => new Promise((resolve) => usual.close(resolve));
  const isFree = await listen().then(
    () => true,
    () => false,
  );
  if (!isFree) return t.skip('another program has the default port, and must not get the writes of this test');
  const dir = mkdtempSync(path.join(tmpdir(), 'quorate-cli-dev-'));
  const env = { TMPDIR: dir, TEMP: dir };
  const kills: (() => Promise<unknown>)[] = [];
  t.after(async () => {
    usual.close();
    await Promise.all(kills.map((kill) => kill()));
    rmSync(dir, { recursive: true, force: true });
  });
  const startDev = async () => {
    const dev = spawn(process.execPath, [BIN, 'dev', '--port', '0'], { env });
    const exited = once(dev, 'exit');
    const kill = (): Promise<unknown> => {
      dev.kill('SIGKILL');
      return exited;
    };
    kills.push(kill);
    const [, address = ''] = /serves at (\S+)\./.exec(String(await once(dev.stdout, 'data'))) ?? [];
    return { address, kill };
  };
  const run = (...argv: readonly string[]) => promisify(execFile)(process.execPath, [BIN, ...argv], { env });
  const isRefused = (why: string): Promise<void> =>
    assert.rejects(run('put', 'a', 'b'), { stderr: 'quorate: localhost:8888: connection refused\n' }, why);

  await startDev();
  await close();
  await isRefused('the member ran when dev started');

  const { address } = await startDev();
  const note = `quorate: using \`quorate dev\` at ${address}\n`;
  assert.deepEqual(await run('put', 'a', 'b'), { stdout: 'created\n', stderr: note });
  assert.equal((await quorate(['get', 'a', '-e', address])).out, 'b\n');
  await assert.rejects(run('get', 'a', '-e', await unusedAddress()), { code: 4 });
  await assert.rejects(run('snapshot', 'save', path.join(dir, 'backup.db'), '--timeout', '200ms'), { code: 4 });
  await listen();
  await assert.rejects(run('put', 'a', 'b'), { stderr: 'quorate: the server does not appear to be running Quorate\n' });
  await close();
  await isRefused('a command has seen the member');

  await (await startDev()).kill();
  const notes = readdirSync(dir)
    .map((name) => path.join(dir, name, 'dev.json'))
    .filter((file) => existsSync(file));
  assert.equal(notes.length, 1);
  await isRefused('dev was killed');
});
