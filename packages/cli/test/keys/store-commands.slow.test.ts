/**
 * Tests the commands built on the recipes package: listings, exports, transactions, locks, elections and completion.
 */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { type CliResult, quorate as plainQuorate } from '@quorate/testkit/servers/command-line';
import { testModes } from '@quorate/testkit/servers/modes';
import type { Command } from 'commander';
import { programOf } from '../../src/program.js';

const BIN = fileURLToPath(new URL('../../../../server/dist/programs/quorate.js', import.meta.url));
const folder = mkdtempSync(path.join(tmpdir(), 'quorate-cli-'));
after(() => rmSync(folder, { recursive: true, force: true }));

async function firstLine(child: ChildProcess): Promise<string> {
  for await (const text of child.stdout ?? []) return String(text);
  return '';
}

async function* pieces(...texts: readonly string[]): AsyncGenerator<Buffer> {
  for (const text of texts) yield Buffer.from(text);
}

testModes('ls, export and import preserve keys and values byte for byte', async (t, { quorate, runEtcd }) => {
  const { address } = await runEtcd(t);
  const run = (...argv: readonly string[]): Promise<CliResult> => quorate([...argv, '-e', address]);
  await quorate(['put', 'a/1', '-', '-e', address], {}, { input: () => pieces('from ', 'input') });
  const file = path.join(folder, 'value');
  writeFileSync(file, Buffer.from([0xff, 0x0a]));
  await run('put', 'a/2', '--file', file);
  await run('put', 'b', 'other');
  assert.equal((await run('ls')).out, 'a/1\na/2\nb\n');
  assert.equal((await run('ls', '--json', 'b')).out, '{"key":"b"}\n');
  assert.equal((await run('get', '--prefix', 'a/1')).out, 'a/1 from input\n');
  assert.deepEqual(await run('get', '--prefix', 'c'), { code: 3, out: '', err: 'quorate: no key has this prefix\n' });
  const exported = await run('export', 'a/');
  assert.equal(exported.out, '{"key":"a/1","value":"from input"}\n{"key":"a/2","valueBase64":"/wo="}\n');
  await run('del', 'a/1');
  await run('del', 'a/2');
  const lines = `${exported.out}{"key":"a/1","value":"again"}\n`;
  const imported = await quorate(
    ['import', '-e', address],
    {},
    { input: () => pieces(lines.slice(0, 9), lines.slice(9)) },
  );
  assert.equal(imported.out, 'imported 3 keys\n');
  assert.equal((await run('export', 'a/')).out, exported.out.replace('from input', 'again'));
  const wrong = await quorate(
    ['import', '-e', address],
    {},
    { input: () => pieces('{"key":"x","value":"y"}\n{"key":"z"}') },
  );
  assert.deepEqual([wrong.code, /line 2 is not/.test(wrong.err)], [1, true]);
  assert.equal((await run('import', path.join(folder, 'nothing'))).code, 2);
});

testModes('txn runs the --then or --else operations depending on its conditions', async (t, { quorate, runEtcd }) => {
  const { address } = await runEtcd(t);
  const run = (...argv: readonly string[]): Promise<CliResult> => quorate(['txn', ...argv, '-e', address]);
  const first = ['--if', 'absent owner', '--then', 'put owner the first one', '--else', 'get owner'];
  assert.deepEqual(await run(...first), { code: 0, out: 'then\nput\n', err: '' });
  assert.deepEqual(await run(...first), { code: 1, out: 'else\nthe first one\n', err: '' });
  const second = ['--if', 'owner = the first one', '--if', 'version owner < 2', '--then', 'del owner', '--json'];
  assert.match((await run(...second)).out, /^\{"succeeded":true,"revision":\d+,"results":\[\{"deleted":1\}\]\}\n$/);
  for (const wrong of [['--if', 'owner'], ['--if', 'version a = b'], ['--then', 'put owner'], []]) {
    assert.equal((await run('--else', 'get a', ...wrong)).code, wrong.length === 0 ? 0 : 2, wrong.join(' '));
  }
  assert.equal((await run('--if', 'exists a')).code, 2);
});

testModes('txn accepts etcdctl syntax', async (t, { quorate, runEtcd }) => {
  const { address, member } = await runEtcd(t);
  const run = (...argv: readonly string[]): Promise<CliResult> => quorate(['txn', ...argv, '-e', address]);
  await run('--if', 'create("a key") = "0"', '--then', String.raw`put "a key" "say \"\303\xbc\u00df\"\n"`);
  assert.equal((await member.kv.get('a key'))?.value.toString(), 'say "üß"\n');
  for (const [condition, code] of [
    [String.raw`value("a key") = "say \"üß\"\n"`, 0],
    ['val("a key") = "other"', 1],
    ['mod("a key") > "1"', 0],
    ['m("a key") < "2"', 1],
    ['c("a key")=2', 0],
    ['ver("a key") != "1"', 1],
    ['version("a key") = "1"', 0],
    ['value(a) = b', 2],
    ['mod("a") = "x"', 2],
    ['mod("a") >= "1"', 2],
    ['lease("a") = "1"', 2],
    [String.raw`value("a") = "C:\dir"`, 2],
  ] as const) {
    assert.equal((await run('--if', condition, '--then', 'get a')).code, code, condition);
  }
  assert.equal((await run('--if', 'mod("a") = "0"', '--then', 'put a b --lease=1')).code, 2);
  assert.equal((await run('--then', 'put json "text"', '--then', 'get json')).out, 'then\nput\n"text"\n');
});

testModes(
  "quorate lock runs a command while holding the lock and exits with the command's exit code",
  async (t, { quorate, runEtcd }) => {
    const { address } = await runEtcd(t);
    const file = path.join(mkdtempSync(path.join(folder, 'lock-')), 'order');
    const script = `const { appendFileSync } = require('node:fs');
    appendFileSync(${JSON.stringify(file)}, 'begin ');
    setTimeout(() => { appendFileSync(${JSON.stringify(file)}, 'end '); process.exit(Number(process.env.QUORATE_LOCK_REVISION) > 0 ? 7 : 1); }, 50);`;
    const run = (): Promise<CliResult> => quorate(['lock', '-e', address, 'job', '--', process.execPath, '-e', script]);
    assert.deepEqual(
      (await Promise.all([run(), run(), run()])).map(({ code }) => code),
      [7, 7, 7],
    );
    assert.equal(readFileSync(file, 'utf8'), 'begin end begin end begin end ');
    const elected = await quorate(['elect', '-e', address, 'job', '--', process.execPath, '-e', 'process.exit(3)']);
    assert.equal(elected.code, 3);
    const missing = await quorate(['lock', '-e', address, 'job', '--', '/no/such/program']);
    assert.deepEqual([missing.code, /\/no\/such\/program/.test(missing.err)], [2, true]);
  },
);

testModes(
  'quorate elect holds leadership until it receives a signal if no command is given',
  async (t, { env, quorate, runEtcd }) => {
    const { address } = await runEtcd(t);
    const start = (...argv: readonly string[]): ChildProcess =>
      spawn(process.execPath, [BIN, ...argv, '-e', address], { env, stdio: ['ignore', 'pipe', 'inherit'] });
    const watching = start('elect', 'boss', '--listen');
    assert.equal(await firstLine(watching), 'nobody leads\n');
    watching.kill('SIGKILL');
    const leading = start('elect', 'boss', '--as', 'me');
    assert.match(await firstLine(leading), /^boss\/[0-9a-f]+\n$/);
    const busy = await quorate(['lock', 'boss', '--wait', '0s', '-e', address]);
    assert.deepEqual([busy.code, /held by others/.test(busy.err)], [1, true]);
    const ended = new Promise((resolve) => leading.once('exit', resolve));
    leading.kill('SIGINT');
    assert.equal(await ended, 0);
    assert.equal((await quorate(['ls', 'boss', '-e', address])).out, '');
  },
);

const unused = (): never => assert.fail('no command runs');

/** Returns the command line of each command below `parent`, such as `quorate member add`. */
function commandLines(parent: Command, line: string): readonly string[] {
  return parent.commands.flatMap((command) => {
    const own = `${line} ${command.name()}`;
    return [own, ...commandLines(command, own)];
  });
}

test('bash completes every command and subcommand', async () => {
  const lines = commandLines(programOf({ env: {}, out: unused, err: unused }, unused, unused), 'quorate');
  assert.ok(lines.includes('quorate member promote'));

  const { out } = await plainQuorate(['completion', 'bash']);
  const script = `${out}
    for line in "$@"; do
      COMP_WORDS=($line); COMP_CWORD=$((\${#COMP_WORDS[@]} - 1)); _quorate
      [[ " \${COMPREPLY[*]} " == *" \${line##* } "* ]] && echo "$line"
    done`;
  const { stdout } = spawnSync('bash', ['-c', script, 'bash', ...lines], { encoding: 'utf8' });
  assert.deepEqual(stdout.trimEnd().split('\n'), lines);
});

test('completion scripts include commands and flags, and work in bash', async () => {
  for (const shell of ['bash', 'zsh', 'fish']) {
    const { out } = await plainQuorate(['completion', shell]);
    for (const word of ['lock', 'member', 'promote', 'consistency']) assert.ok(out.includes(word), `${shell}: ${word}`);
  }
  const { out } = await plainQuorate(['completion', 'bash']);
  const asked = `${out}
    for line in 'quorate lo' 'quorate member pro' 'quorate get --cons' 'quorate get colour --ra'; do
      COMP_WORDS=($line); COMP_CWORD=$((\${#COMP_WORDS[@]} - 1)); _quorate; echo "\${COMPREPLY[@]}"
    done`;
  const answered = spawnSync('bash', ['-c', asked], { encoding: 'utf8' });
  assert.equal(answered.stdout, 'lock\npromote\n--consistency\n--raw\n', answered.stderr);
  assert.equal((await plainQuorate(['completion', 'tcsh'])).code, 2);
});
