/** Runs the commands of docs/operating/emergencies/member-differs.md in one shell, against the example cluster with TLS and users. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { freePorts, SHORT_LIVED_NODE, STEADY_ENV, waitUntil } from '@quorate/testkit';
import { quorate, type Ran } from '@quorate/testkit/servers/command-line';

const PAGE = new URL('../../../../../docs/operating/emergencies/member-differs.md', import.meta.url);
const PROGRAM = [...SHORT_LIVED_NODE, fileURLToPath(new URL('flipping-quorate.js', import.meta.url))];
const PASSWORD = 'the password of root';
const VALUE = 'value';
const NAMES = ['node1', 'node2', 'node3'];
const END = 'the commands have ended';

/** Returns the commands of a numbered step under a heading of the page. */
function commandsOf(heading: string, step: number): string {
  const sections = readFileSync(PAGE, 'utf8').split(/^## /m);
  const steps = sections.find((section) => section.startsWith(heading))?.split(/^(?=\d\. )/m) ?? [];
  return /```sh\n([^`]+)```/.exec(steps[step] ?? '')?.[1] ?? assert.fail(`no commands in step ${step} of ${heading}`);
}

test('the runbook for a member that differs needs only quorate', { skip: process.platform === 'win32' }, async (t) => {
  const folder = mkdtempSync(path.join(tmpdir(), 'quorate-runbook-'));
  const inFolder = (name: string): string => path.join(folder, name);
  const ports = await freePorts(6);
  const endpoints = ports.slice(0, 3).map((port) => `localhost:${port}`);
  const env = {
    QUORATE_TLS_DIR: inFolder('tls'),
    QUORATE_USER: `root:${PASSWORD}`,
    QUORATE_ENDPOINTS: endpoints[0] ?? '',
  };
  const made = await quorate(['certificates', ...NAMES, '--host', 'localhost', '--dir', env.QUORATE_TLS_DIR]);
  assert.equal(made.code, 0, made.err);
  writeFileSync(inFolder('password'), `${PASSWORD}\n`);
  mkdirSync(inFolder('bin'));
  writeFileSync(inFolder('bin/quorate'), `#!/bin/sh\nexec '${PROGRAM.join("' '")}' "$@"\n`, { mode: 0o755 });
  for (const [at, name] of NAMES.entries()) {
    const settings = {
      ...STEADY_ENV,
      SERVICE_RAFT_NODE_ID: name,
      SERVICE_RAFT_STORE_DIR: name,
      SERVER_ADDRESS: endpoints[at],
      SERVICE_RAFT_ADDR: `localhost:${ports[3 + at]}`,
      QUORATE_EXPECT: 3,
      SERVICE_RAFT_JOIN_ADDR: endpoints.join(),
      QUORATE_TLS_CLIENT_CERT_AUTH: false,
      QUORATE_ROOT_PASSWORD_FILE: 'password',
      QUORATE_CHECK_INTERVAL: 0,
    };
    const lines = Object.entries(settings).map(([key, value]) => `${key}=${value}\n`);
    writeFileSync(inFolder(`${name}.env`), lines.join(''));
  }

  // The shell leads a process group, so that one signal ends the members too.
  const PATH = `${inFolder('bin')}:${process.env['PATH']}`;
  const shell = spawn('sh', [], { cwd: folder, env: { ...env, PATH }, detached: true, stdio: 'pipe' });
  t.after(async () => {
    process.kill(-(shell.pid as number), 'SIGKILL');
    await once(shell, 'close');
    rmSync(folder, { recursive: true, force: true });
  });
  let output = '';
  shell.stdout.on('data', (text) => (output += text));
  const logOf = (name: string): string =>
    existsSync(inFolder(`${name}.log`)) ? readFileSync(inFolder(`${name}.log`), 'utf8') : '';
  const evidence = (): string => [output, ...NAMES.map((name) => logOf(name).slice(-2_000))].join('\n');
  const until = (what: string, isMet: () => unknown): Promise<unknown> =>
    waitUntil(isMet, what, { evidence, timeoutMs: 120_000 });
  const run = async (commands: string): Promise<string> => {
    output = '';
    const local = commands.replace(/\b88(?:88|89|90)\b/g, (port) => String(ports[Number(port) - 8888]));
    shell.stdin.write(`{\n${local}\n} 2>&1 </dev/null\necho '${END}'\n`);
    await until(commands, () => output.includes(END));
    return output;
  };
  const alarmStep = (step: number): Promise<string> => run(commandsOf('The alarm CORRUPT', step));
  const ask = (at: number, ...argv: readonly string[]): Promise<Ran> =>
    quorate([...argv, '-e', endpoints[at] ?? ''], env);
  const areEqual = (): Promise<unknown> =>
    until('three voters are equal', async () => {
      const isEqual = (await ask(2, 'check')).out.includes('all 3 members are equal');
      return isEqual && !(await ask(2, 'member', 'list')).out.includes('learner');
    });
  const haveValue = async (): Promise<void> => {
    for (const at of NAMES.keys())
      await until(`${NAMES[at]} has the value`, async () => (await ask(at, 'get', 'flipped')).out.trim() === VALUE);
  };
  const raiseAlarm = async (): Promise<void> => {
    await areEqual();
    await haveValue();
    for (const name of ['node1', 'node2']) {
      const flips = (): number => logOf(name).split('a bit has flipped').length;
      const before = flips();
      await run(`kill -USR2 $(cat ${name}.pid)`);
      await until(`${name} is damaged`, () => flips() > before);
    }
    await until('the alarm', async () => (await ask(2, 'check')).err.includes('the alarm CORRUPT is raised'));
  };

  await run('for n in 1 2 3; do quorate serve --env-file node$n.env 2>> node$n.log & echo $! > node$n.pid; done');
  await until('a write', async () => (await ask(2, 'put', 'flipped', VALUE)).code === 0);

  await t.test('a restart gives a majority, and the first member is repaired', async () => {
    await raiseAlarm();
    assert.equal((await alarmStep(1)).match(/^saved /gm)?.length, 3, output);
    await alarmStep(2);
    await until('node2 is back', async () => (await ask(1, 'check')).err.includes('node1 has other data'));
    assert.match(await alarmStep(3), /node1 has other data than the majority/);
    assert.match(await alarmStep(4), /^ended the alarm CORRUPT/);
    await areEqual();
    await haveValue();
    assert.match(await run(commandsOf('After a repair', 1)), /all 3 members are equal/);
    assert.match(await run(commandsOf('After a repair', 2)), /differs from that of the majority/);
    assert.equal(await run(commandsOf('After a repair', 4)), `${END}\n`);
  });

  await t.test('without a majority, the member with the right values continues', async () => {
    await raiseAlarm();
    assert.match(await alarmStep(3), /no majority agrees/);
    assert.equal((await alarmStep(5)).match(/^< .*flipped/gm)?.length, 2, output);
    await alarmStep(6);
    await until('node3 leads alone', async () => (await ask(2, 'check')).err.includes('has one member'));
    await alarmStep(7);
    await areEqual();
    await haveValue();
    assert.equal((await ask(0, 'put', 'after', 'all')).code, 0);
  });
});
