/** Tests that commands without an endpoint find `quorate dev`. The default endpoint comes first. */
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { nobodyAt, quorate } from './command-line.js';

const BIN = fileURLToPath(new URL('../programs/quorate.js', import.meta.url));

test('a command without an endpoint finds quorate dev while nothing listens at the default endpoint', async (t) => {
  const usual = createServer((_request, response) => response.writeHead(404).end());
  const isFree = await once(usual.listen(8888, 'localhost'), 'listening').then(
    () => true,
    () => false,
  );
  if (!isFree) return t.skip('another program has the default port, and must not get the writes of this test');
  const dir = mkdtempSync(path.join(tmpdir(), 'quorate-cli-dev-'));
  const env = { TMPDIR: dir, TEMP: dir };
  const dev = spawn(process.execPath, [BIN, 'dev', '--port', '0'], { env });
  const exited = once(dev, 'exit');
  t.after(async () => {
    usual.close();
    dev.kill('SIGKILL');
    await exited;
    rmSync(dir, { recursive: true, force: true });
  });
  const [, address = ''] = /serves at (\S+)\./.exec(String(await once(dev.stdout, 'data'))) ?? [];
  const run = (...argv: readonly string[]) => promisify(execFile)(process.execPath, [BIN, ...argv], { env });

  await assert.rejects(run('put', 'a', 'b'), { stderr: 'quorate: this is not a Quorate member\n' });
  await new Promise((resolve) => usual.close(resolve));
  const note = `quorate: using \`quorate dev\` at ${address}\n`;
  assert.deepEqual(await run('put', 'a', 'b'), { stdout: 'created\n', stderr: note });
  assert.equal((await quorate(['get', 'a', '-e', address])).out, 'b\n');
  await assert.rejects(run('get', 'a', '-e', await nobodyAt()), { code: 4 });
  dev.kill('SIGKILL');
  await exited;
  await assert.rejects(run('get', 'a'), { stderr: 'quorate: localhost:8888: connection refused\n' });
});
