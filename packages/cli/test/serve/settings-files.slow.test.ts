/**
 * Rewrites valid files of settings as people and their tools do. Each must give the same settings or a refusal, and
 * show no secret.
 */
import assert from 'node:assert/strict';
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { configTable, parseConfig } from '@quorate/server/config';
import { quorate } from '@quorate/testkit/servers/command-line';

import * as fc from 'fast-check';
import { SettingsFiles } from '../../src/common/settings-files.js';
import { readConfigFile } from '../../src/etcd-command/config-file.js';
import { planServer } from '../../src/etcd-command/plan.js';
import { summarizeSecurity } from '../../src/serve/security-summary.js';

const SECRET = 'Zq7hushWv4Kp9Lm2xx';
const ENV_LINES = [
  'SERVER_ADDRESS=127.0.0.1:8888',
  'SERVICE_RAFT_ADDR=127.0.0.1:8889',
  'SERVICE_RAFT_NODE_ID=one',
  'SERVICE_RAFT_LEADER=true',
  'SERVICE_RAFT_STORE_DIR=données',
  'QUORATE_TLS_DIR=tls',
  'QUORATE_PASSWORD_MIN=12',
  `QUORATE_ROOT_PASSWORD=${SECRET}`,
  `QUORATE_JOIN_TOKEN=${SECRET}==`,
];
const YAML_BLOCKS = [
  'name: one',
  'data-dir: données',
  'listen-client-urls: https://127.0.0.1:2379',
  'client-transport-security:\n  cert-file: a.crt\n  key-file: a.key\n  client-cert-auth: true\n  trusted-ca-file: ca.crt',
  'election-timeout: 5000',
  `discovery-password: ${SECRET}`,
];

const folder = mkdtempSync(path.join(tmpdir(), 'quorate-settings-files-'));
after(() => rmSync(folder, { recursive: true }));
const fifo = path.join(folder, 'fifo');
execFileSync('mkfifo', [fifo]);

const ENCODINGS: Readonly<Record<string, (text: string) => Buffer>> = {
  utf8: (text) => Buffer.from(text),
  utf8WithMark: (text) => Buffer.from(`\ufeff${text}`),
  utf16: (text) => Buffer.from(`\ufeff${text}`, 'utf16le'),
  utf16BigWithoutMark: (text) => Buffer.from(text, 'utf16le').swap16(),
  utf32: (text) => Buffer.from(Uint32Array.from(text, (char) => char.charCodeAt(0)).buffer),
  codePage: (text) => Buffer.from(text.replace(/[\u2028\u2029\x85]/g, '\n'), 'latin1'),
  // Windows PowerShell's >> appends UTF-16 to any file.
  appended: (text) => Buffer.concat([Buffer.from('# settings'), Buffer.from(`\n${text}`, 'utf16le')]),
};

/** Mostly gives `usual`, so that many files have few slips. */
function rarely<T>(usual: T, ...others: T[]): fc.Arbitrary<T> {
  return fc.oneof({ arbitrary: fc.constant(usual), weight: 12 }, fc.constantFrom(...others));
}

/** A quote may close on its own line, on a later one, or never. */
function rewritten(blocks: readonly string[], sign: string, joints: readonly string[]): fc.Arbitrary<Buffer> {
  const slips = fc.record({
    comment: rarely('', '# a note', '# für später'),
    quote: rarely('', '"', "'"),
    closesAfter: fc.constantFrom(0, 0, 1, 2, 99),
    end: rarely<string | undefined>(undefined, '\r', '\r\n', '\u2028', '\u2029', '\x85', '\f', '\v'),
    joint: rarely<string | undefined>(undefined, ...joints),
  });
  const count = blocks.join('\n').split('\n').length;
  return fc
    .record({
      order: fc.shuffledSubarray([...blocks], { minLength: blocks.length }),
      lineSlips: fc.array(slips, { minLength: count, maxLength: count }),
      usualEnd: fc.constantFrom('\n', '\r\n', '\r'),
      encoding: fc.constantFrom('utf8', 'utf8', ...Object.keys(ENCODINGS)),
    })
    .map(({ order, lineSlips, usualEnd, encoding }) => {
      const lines = order.join('\n').split('\n');
      let [text, open, closesAt] = ['', '', -1];
      for (const [at, { comment, quote, closesAfter, end = usualEnd, joint }] of lineSlips.entries()) {
        let line = lines[at] as string;
        if (open === '' && line.includes(sign)) {
          [line, open, closesAt] = [line.replace(sign, sign + quote), quote, at + closesAfter];
        }
        if (at === closesAt) [line, open] = [line + open, ''];
        const beginsLine = text === '' || /[\r\n]$/.test(text);
        text += `${comment !== '' && beginsLine ? comment + end : ''}${line}${at + 1 < count ? (joint ?? end) : usualEnd}`;
      }
      return ENCODINGS[encoding]?.(text) as Buffer;
    });
}

type Way = 'file' | 'pipe' | 'drained pipe';

/** Calls `read` with a path that delivers the bytes. */
function delivered<T>(bytes: Buffer, way: Way, read: (file: string) => T): T {
  if (way === 'file') {
    writeFileSync(path.join(folder, 'file'), bytes);
    return read(path.join(folder, 'file'));
  }
  writeFileSync(path.join(folder, 'file'), way === 'pipe' ? bytes : '');
  const writer = spawn('sh', ['-c', 'exec cat file > fifo'], { cwd: folder, stdio: 'ignore' });
  try {
    return read(fifo);
  } finally {
    writer.kill('SIGKILL');
  }
}

interface Outcome {
  /** Undefined after a refusal. */
  readonly settings: unknown;
  readonly output: string;
}

function ofEnvFile(envFile: string): Outcome {
  const result = parseConfig({ flags: {}, env: {}, envFile, readFile: new SettingsFiles().read });
  const said = result.ok ? [configTable(result.entries.filter(({ origin }) => origin !== 'default'))] : result.errors;
  return { settings: result.ok ? result.config : undefined, output: [...result.warnings, ...said].join('\n') };
}

function ofConfigFile(file: string): Outcome {
  const read = readConfigFile(file, new Map());
  if (read.kind === 'wrong') return { settings: undefined, output: read.errors.join('\n') };
  const plan = planServer(read.values, () => false, {}, read);
  const output = [...read.warnings, ...plan.warnings, ...(plan.ok ? [] : plan.errors)].join('\n');
  return { settings: plan.ok ? [plan.config, plan.etcdOptions] : undefined, output };
}

for (const [name, read, blocks, sign, joints] of [
  ['an env file', ofEnvFile, ENV_LINES, '=', [' ', '', '\t', ';', '\\n']],
  ['an etcd configuration file', ofConfigFile, YAML_BLOCKS, ': ', [' ', '', '\t', '\\n']],
] as const) {
  test(`whitespace or encoding changes in ${name} never silently alter a setting or leak a secret`, () => {
    const original = Buffer.from(blocks.join('\n'));
    const { settings: wanted } = delivered(original, 'file', read);
    assert.notEqual(wanted, undefined);
    assert.deepEqual(delivered(original, 'pipe', read).settings, wanted);
    const property = fc.property(rewritten(blocks, sign, joints), (bytes) => {
      const { settings, output } = delivered(bytes, 'file', read);
      const shown = `${JSON.stringify(bytes.toString().replaceAll('\0', ''))}\n${output}`;
      assert.doesNotMatch(output, /hush/i, shown);
      if (settings !== undefined) assert.deepEqual(settings, wanted, shown);
    });
    fc.assert(property, { numRuns: 600 });
  });
}

test('a warning is shown when a missing newline makes a security setting part of a comment', () => {
  const text = ENV_LINES.join('\n').replace('\nQUORATE_ROOT', ' # a note QUORATE_ROOT');
  const { output } = delivered(Buffer.from(text), 'file', ofEnvFile);
  assert.match(output, /^\S+ line 7: QUORATE_ROOT_PASSWORD= is part of a comment/);
});

test('a settings file is rejected if it is an empty pipe, a pipe in --env-file or a broken symlink', () => {
  const { output } = delivered(Buffer.from('A=1'), 'drained pipe', ofEnvFile);
  assert.match(output, /the pipe is empty/);
  assert.throws(() => new SettingsFiles(fifo).read(fifo), /it is a pipe.* QUORATE_SETTINGS_FILE/);
  symlinkSync('missing', path.join(folder, 'link'));
  const files = new SettingsFiles();
  assert.throws(() => files.read(path.join(folder, 'link')), /broken symbolic link/);
  assert.deepEqual([files.read('/dev/null'), [...files.paths]], ['', ['/dev/null']]);
});

const BIN = fileURLToPath(new URL('../../../../server/dist/programs/quorate.js', import.meta.url));

test('a named pipe on standard input is read although its writer has gone', () => {
  const script = 'mkfifo gone; (echo QUORATE_NAME=piped > gone &); { sleep 0.2; exec "$@" --print-config; } < gone';
  const words = [process.execPath, BIN, 'serve', '--data-dir', 'd', '--listen', '127.0.0.1:1'];
  const env = { PATH: process.env.PATH, QUORATE_SETTINGS_FILE: '/dev/stdin' };
  const options = { cwd: folder, env, encoding: 'utf8', timeout: 30_000, killSignal: 'SIGKILL' } as const;
  assert.match(spawnSync('sh', ['-c', script, 'sh', ...words], options).stdout, /piped/);
});

function summaryOf(env: Record<string, string>): unknown {
  const all = { SERVER_ADDRESS: 'localhost:1', SERVICE_DEBUG: 'true', ...env };
  const result = parseConfig({ flags: {}, env: all, readFile: () => undefined });
  return result.ok && Object.values(summarizeSecurity(result.config, undefined));
}

test('the logged security summary shows whether TLS and authentication are enabled', () => {
  assert.deepEqual(summaryOf({}), ['off', 'off', 'off unless enabled in the cluster']);
  const secure = { QUORATE_TLS_DIR: 'tls', QUORATE_TLS_PLAIN: 'allowed', QUORATE_ROOT_PASSWORD: SECRET };
  assert.deepEqual(summaryOf(secure), ['optional', 'on', 'on']);
});

const problemsOf = (env: Record<string, string>): unknown => {
  const all = { SERVER_ADDRESS: 'localhost:1', SERVICE_DEBUG: 'true', ...env };
  const result = parseConfig({ flags: {}, env: all, readFile: () => undefined });
  assert.doesNotMatch(JSON.stringify([result.warnings, !result.ok && result.errors]), /hush/);
  return [result.ok, result.warnings.some((warning) => warning.includes('QUORATE_ROOT_PASSWORD= is part of'))];
};

test('a malformed QUORATE_ROOT_PASSWORD variable is reported without revealing the password', () => {
  const joined = `UTC QUORATE_ROOT_PASSWORD=${SECRET}`;
  assert.deepEqual(problemsOf({ TZ: joined }), [true, true]);
  assert.deepEqual(problemsOf({ quorate_join_token: '' }), [true, false]);
  assert.deepEqual(problemsOf({ SUDO_COMMAND: joined, QUORATE_ROOT_PASSWORD: SECRET }), [true, false]);
  for (const name of [
    '\ufeffQUORATE_ROOT_PASSWORD',
    'quorate_root_password',
    'QUORATE-ROOT-PASSWORD',
    'quorate_settings_file',
  ]) {
    assert.deepEqual(problemsOf({ [name]: SECRET }), [false, false]);
  }
});

const outputOf = (joint: string): string =>
  delivered(Buffer.from(YAML_BLOCKS.join('\n').replace('\n  client-cert-auth', joint)), 'file', ofConfigFile).output;

const said = (section: string): string =>
  delivered(Buffer.from(`client-transport-security: ${section}`), 'file', ofConfigFile).output;

test('a TLS option with a missing value or separator is reported', () => {
  for (const joint of [':', '=', ' ']) {
    assert.match(said(`{auto-tls: true, client-cert-auth${joint}true}`), /is unknown and has no value/);
  }
  const crl = delivered(Buffer.from('{name: a, client-crl-file=r.crl}'), 'file', ofConfigFile).output;
  assert.match(crl, /is unknown and has no value/);
  assert.match(said('{trusted-ca-file: [""]}'), /trusted-ca-file is empty/);
  assert.match(said('\n  client-cert-auth:\n'), /client-cert-auth is empty/);
});

test('a warning is shown when a missing newline makes a TLS option part of a comment', () => {
  assert.match(outputOf(' # ours  client-cert-auth'), /line 6: client-cert-auth is part of a comment/);
  assert.doesNotMatch(outputOf('\n  # client-cert-auth'), /comment/);
});

test('--env-file cannot be repeated, and an encryption key passed to --key-file is never printed', async () => {
  for (const command of [['serve', '--print-config'], ['backup', 'list'], ['undo']]) {
    const { code, err } = await quorate([...command, '--env-file', 'one.env', '--env-file', '/dev/null']);
    assert.deepEqual([code, err.includes('--env-file can be specified only once')], [2, true]);
  }
  for (const key of [`-----BEGIN PRIVATE KEY-----\n${SECRET}\n`, SECRET.repeat(3)]) {
    const { err } = await quorate(['backup', 'list', '--url', `file://${folder}`, `--key-file=${key}`]);
    assert.deepEqual([/looks like a key|not the file's contents/.test(err), err.includes(SECRET)], [true, false]);
  }
});
