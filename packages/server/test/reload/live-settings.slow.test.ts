/** Tests the settings file, and what a reload applies, refuses and logs. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { describe, it, test } from 'node:test';
import { type ConfigResult, parseConfig, withSettingsFile } from '../../src/config/parse.js';
import type { Config } from '../../src/config/settings.js';
import { DURATION_PLACEHOLDER } from '../../src/reload/blocked-thread.js';
import { LiveSettings } from '../../src/reload/live-settings.js';
import { createLog } from '../../src/startup/log.js';

const ENV = {
  SERVER_ADDRESS: 'localhost:1',
  SERVICE_DEBUG: 'true',
  QUORATE_SETTINGS_FILE: 'live.env',
  QUORATE_QUOTA: '5MB',
};

function read(text: string | undefined, flags = {}): ConfigResult {
  return parseConfig({ flags, env: ENV, readFile: (path) => (path === 'live.env' ? text : undefined) });
}

function configOf(result: ConfigResult): Config {
  assert.ok(result.ok);
  return result.config;
}

describe('settings file', () => {
  it('the file overrides environment variables but not command-line flags', () => {
    const quotas = [
      read(''),
      read('QUORATE_QUOTA=6MB'),
      read('QUORATE_QUOTA=6MB', { quotaBytes: '7MB' }),
      read('QUORATE_QUOTA='),
    ];
    assert.deepEqual(
      quotas.map((result) => configOf(result).quotaBytes),
      [5e6, 6e6, 7e6, undefined],
    );
  });

  it('a missing file or an empty root password is an error', () => {
    assert.deepEqual(read(undefined), {
      ok: false,
      errors: ['QUORATE_SETTINGS_FILE live.env: no such file'],
      warnings: [],
    });
    assert.equal(read('QUORATE_ROOT_PASSWORD=').ok, false);
  });

  it("a server started with etcd's flags reads only the reloadable settings from the file", () => {
    const result = withSettingsFile(configOf(read('')), () => 'QUORATE_LOG_LEVEL=debug\nSERVER_ADDRESS=:2');
    assert.deepEqual([configOf(result).logLevel, configOf(result).serverAddress], ['debug', 'localhost:1']);
    assert.match(result.warnings.join(), /SERVER_ADDRESS is ignored/);
  });
});

test('a reload applies no changes if any setting is invalid', () => {
  const lines: string[] = [];
  const log = createLog({ level: 'info', format: 'text', write: (line) => void lines.push(line.slice(13).trim()) });
  let text = '';
  const first = configOf(read(text));
  const live = new LiveSettings(first, () => read(text), log);
  const applied: (number | undefined)[] = [];
  const reconfigure = ({ auditLog, quotaBytes }: Config): void => {
    if (auditLog !== undefined) throw new Error('no such directory');
    applied.push(quotaBytes);
  };
  live.attach({ reconfigure }, first);
  const reload = (written: string): string => {
    text = written;
    live.reload(false);
    return lines.splice(0).join('\n');
  };
  assert.match(reload(''), /holds no setting/);
  assert.equal(reload(''), '');
  assert.match(
    reload('QUORATE_QUOTA=6MB\nQUORATE_LOG_LEVEL=loud'),
    /^ERROR the settings are wrong.*QUORATE_LOG_LEVEL.*allowed/,
  );
  assert.equal(reload(text), '');
  assert.match(reload('QUORATE_LOG_LEVEL=debug\nQUORATE_AUDIT_LOG=/nowhere/a'), /no such directory/);
  assert.deepEqual([applied, log.level, live.hasFailed], [[], 'info', true]);
  assert.match(
    reload('QUORATE_QUOTA=6MB\nQUORATE_ROOT_PASSWORD=a-secret-password'),
    /^INFO {2}settings changed changes={"QUORATE_QUOTA":{"from":"5000000","to":"6000000"}}\nWARN {2}changed settings need a restart settings=\["QUORATE_ROOT_PASSWORD"]$/,
  );
  assert.equal(reload(text), '');
  assert.match(reload('QUORATE_LOG_LEVEL=silent'), /settings changed/);
  assert.deepEqual([applied, log.level, live.hasFailed, live.restartNeeded], [[6e6, 5e6], 'silent', false, []]);
});

test('a watchdog thread writes a log line when a disk write blocks the main thread', async (t) => {
  const line = `${JSON.stringify({ time: new Date(0), milliseconds: DURATION_PLACEHOLDER })}\n`;
  const program = `
    const { logBlockedThread } = await import(${JSON.stringify(new URL('../../src/reload/blocked-thread.js', import.meta.url))});
    const { beginBlockingWrite, endBlockingWrite, FREQUENT_WRITES } = await import(${JSON.stringify(import.meta.resolve('@quorate/io/node'))});
    logBlockedThread(100, ${JSON.stringify(line)}, console.error);
    const { equal } = await import('node:assert');
    const { once } = await import('node:events');
    const writeUntilBlocking = () => {
      for (let write = 1; write < FREQUENT_WRITES; write += 1) equal(beginBlockingWrite(0), false);
      equal(beginBlockingWrite(0), true);
    };
    setInterval(() => {}, 1000);
    const started = once(process, 'worker');
    writeUntilBlocking();
    endBlockingWrite();
    await once((await started)[0], 'exit');
    writeUntilBlocking();
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 60000);`;
  const child = spawn(process.execPath, ['--input-type=module', '-e', program], {
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  t.after(() => child.kill('SIGKILL'));
  const [written] = (await once(child.stderr, 'data')) as [Buffer];
  const { time, milliseconds } = JSON.parse(written.toString()) as {
    readonly time: string;
    readonly milliseconds: number;
  };
  assert.ok(Date.parse(time) > 0);
  assert.equal(milliseconds, 100);
});
