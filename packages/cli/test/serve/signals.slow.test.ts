/** Tests how a running server handles signals from terminals, npm and process supervisors. */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { waitUntil } from '@quorate/testkit';
import { SIGNAL_DEBOUNCE_MS } from '../../src/common/signals.js';
import { isBeingWritten } from '../../src/serve/monitors.js';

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
  test(`${signal} received twice in quick succession counts as one shutdown request`, { skip: POSIX }, async (t) => {
    const child = server(t);
    await logged(child, '"msg":"ready"');
    child.kill(signal);
    await logged(child, '"msg":"stopping');
    child.kill(signal);
    assert.deepEqual(await once(child, 'exit'), [0, null]);
  });
}

test('a repeated stop signal forces an immediate exit if at least one second has passed', {
  skip: POSIX,
}, async (t) => {
  const program = `
    import { onStopSignals } from ${JSON.stringify(SIGNALS)};
    onStopSignals(['SIGINT', 'SIGTERM'], (signal) => console.error('asked by ' + signal));
    let nowMs = 0;
    performance.now = () => nowMs;
    for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => {
      console.error('outlived the signal at ' + nowMs);
      nowMs += ${SIGNAL_DEBOUNCE_MS};
    });
    setInterval(() => {}, 1000);
    console.error('waits');
  `;
  const child = start(t, ['--input-type=module', '-e', program]);
  await logged(child, 'waits');
  child.kill('SIGINT');
  await logged(child, 'asked by SIGINT');
  child.kill('SIGTERM');
  await logged(child, `outlived the signal at ${SIGNAL_DEBOUNCE_MS}`);
  child.kill('SIGTERM');
  assert.deepEqual(await once(child, 'exit'), [143, null]);
});

test('a server without a terminal keeps running after SIGHUP', { skip: POSIX }, async (t) => {
  const child = server(t);
  await logged(child, '"msg":"ready"');
  child.kill('SIGHUP');
  await logged(child, '"signal":"SIGHUP"');
  child.kill('SIGTERM');
  assert.deepEqual(await once(child, 'exit'), [0, null]);
});

test('reloading on SIGHUP keeps settings that were read from a pipe', { skip: POSIX }, async (t) => {
  const script = 'exec "$0" "$1" serve --env-file /dev/null --settings-file <(echo QUORATE_AUDIT_LOG=stderr)';
  const env = { ...process.env, SERVER_ADDRESS: 'localhost:0', SERVICE_DEBUG: 'true' };
  const child = spawn('bash', ['-c', script, process.execPath, BIN], { stdio: ['ignore', 'pipe', 'pipe'], env });
  t.after(() => child.kill('SIGKILL'));
  await logged(child, '"msg":"ready"');
  let log = '';
  child.stderr.on('data', (chunk) => (log += String(chunk)));
  child.kill('SIGHUP');
  await waitUntil(() => /nothing has changed|settings changed/.test(log), 'the reload');
  assert.match(log, /settings read again: nothing has changed/);
});

test('an empty settings file that was just modified is assumed to be incomplete', (t) => {
  const dir = mkdtempSync(path.join(tmpdir(), 'quorate-settings-'));
  t.after(() => rmSync(dir, { recursive: true }));
  const file = path.join(dir, 'settings.env');
  const isUnfinished = (text: string, afterMs: number): boolean => {
    writeFileSync(file, text);
    return isBeingWritten(file, statSync(file).mtimeMs + afterMs);
  };
  assert.deepEqual([isUnfinished('', 200), isUnfinished('', 60_000), isUnfinished('A=b', 200)], [true, false, false]);
});
