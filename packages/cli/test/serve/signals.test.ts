/** Tests how a running server handles signals from terminals, npm and process supervisors. */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { type TestContext, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { SAME_REQUEST_MS } from '../../src/common/signals.js';

const BIN = fileURLToPath(new URL('../../../../server/dist/programs/quorate.js', import.meta.url));
const SIGNALS = fileURLToPath(new URL('../../src/common/signals.js', import.meta.url));
const POSIX = process.platform === 'win32' ? 'Windows has no such signals' : false;

function start(t: TestContext, argv: readonly string[], env: Record<string, string> = {}): ChildProcess {
  const child = spawn(process.execPath, argv, { stdio: ['ignore', 'pipe', 'pipe'], env: { ...process.env, ...env } });
  t.after(() => child.kill('SIGKILL'));
  return child;
}

/** Resolves when the process has written `text` to standard error. */
async function logged(child: ChildProcess, text: string): Promise<void> {
  for await (const chunk of child.stderr?.iterator({ destroyOnReturn: false }) ?? []) {
    if (String(chunk).includes(text)) return;
  }
  assert.fail(`ended without ${text}`);
}

function server(t: TestContext): ChildProcess {
  const env = { SERVER_ADDRESS: 'localhost:0', SERVICE_DEBUG: 'true' };
  return start(t, [BIN, 'serve', '--env-file', '/dev/null'], env);
}

for (const signal of ['SIGINT', 'SIGTERM'] as const) {
  test(`${signal} that arrives twice within a moment is one request to stop`, { skip: POSIX }, async (t) => {
    const child = server(t);
    await logged(child, '"msg":"ready"');
    child.kill(signal);
    await logged(child, '"msg":"stopping');
    child.kill(signal);
    assert.deepEqual(await once(child, 'exit'), [0, null]);
  });
}

test('a signal after that moment ends the process at once', { skip: POSIX }, async (t) => {
  const program = `
    import { onStopSignals } from ${JSON.stringify(SIGNALS)};
    onStopSignals(['SIGINT', 'SIGTERM'], (signal) => console.error('asked by ' + signal));
    let nowMs = 0;
    performance.now = () => nowMs;
    for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => {
      console.error('outlived the signal at ' + nowMs);
      nowMs += ${SAME_REQUEST_MS};
    });
    setInterval(() => {}, 1000);
    console.error('waits');
  `;
  const child = start(t, ['--input-type=module', '-e', program]);
  await logged(child, 'waits');
  child.kill('SIGINT');
  await logged(child, 'asked by SIGINT');
  child.kill('SIGTERM');
  await logged(child, `outlived the signal at ${SAME_REQUEST_MS}`);
  child.kill('SIGTERM');
  assert.deepEqual(await once(child, 'exit'), [143, null]);
});

test('a server without a terminal outlives the one that it was started from', { skip: POSIX }, async (t) => {
  const child = server(t);
  await logged(child, '"msg":"ready"');
  child.kill('SIGHUP');
  await logged(child, '"signal":"SIGHUP"');
  child.kill('SIGTERM');
  assert.deepEqual(await once(child, 'exit'), [0, null]);
});
