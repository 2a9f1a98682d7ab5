/** Tests commands whose standard output is a file. A limit on the file's size stands in for a nearly full disk. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { WITHOUT_SHELL } from '@quorate/testkit/common/capabilities';
import { shortLived } from '@quorate/testkit/processes/programs';
import { runEtcd } from '@quorate/testkit/servers/server';

test('a command fails if its output file can be only partially written', { skip: WITHOUT_SHELL }, async (t) => {
  const { address, member } = await runEtcd(t);
  const cwd = mkdtempSync(path.join(tmpdir(), 'quorate-output-'));
  t.after(() => rmSync(cwd, { recursive: true }));
  const entry = { key: 'page', value: 'x'.repeat(20_000) };
  await member.kv.put(entry.key, entry.value);
  const run = (blocks: number, command: string): Promise<unknown> => {
    const script = `ulimit -f ${blocks}; exec "$@" ${command} -e ${address} > output`;
    return promisify(execFile)('sh', ['-c', script, 'sh', ...shortLived('quorate')], { cwd });
  };

  await run(100, 'export');
  assert.deepEqual(JSON.parse(readFileSync(path.join(cwd, 'output'), 'utf8')), entry);

  for (const command of ['export', 'get page --json']) {
    await assert.rejects(run(8, command), { code: 1, stderr: /^cannot write to standard output: EFBIG.*\n$/ });
  }
});

test('a command fails if its output is of a kind that Node.js would discard', { skip: WITHOUT_SHELL }, async () => {
  const run = promisify(execFile)('sh', ['-c', 'exec "$@" --version 1< /', 'sh', ...shortLived('quorate')]);
  await assert.rejects(run, { code: 1, stderr: /^cannot write to standard output/ });
});

test('a command can write to a datagram socket', { skip: WITHOUT_SHELL, timeout: 60_000 }, async (t) => {
  const socket = createSocket('udp4').bind(0, '127.0.0.1');
  t.after(() => socket.close());
  await once(socket, 'listening');
  const received = once(socket, 'message');

  const script = `exec "$@" --version > /dev/udp/127.0.0.1/${socket.address().port}`;
  await promisify(execFile)('bash', ['-c', script, 'bash', ...shortLived('quorate')]);
  assert.match(String((await received)[0]), /\d+\.\d+\.\d+/);
});
