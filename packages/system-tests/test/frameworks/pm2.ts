/** Reloads a built project under pm2, with the options that the guide gives. */
import assert from 'node:assert/strict';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { TestContext } from 'node:test';
import { freePorts, waitUntil } from '@quorate/testkit';
import { ROOT } from '../deploy/tools.js';
import { run, runInstall } from '../package/application.js';
import { INSTALL_OPTIONS, OFFLINE, type Project } from './projects.js';

/** Time in milliseconds for which a job outlasts pm2's signal. By default, pm2 kills a process after 1,600. */
const JOB_MS = 3_000;

let installed: Promise<string> | undefined;

async function installPm2(): Promise<string> {
  const folder = mkdtempSync(path.join(tmpdir(), 'quorate-pm2-'));
  process.once('exit', () => rmSync(folder, { recursive: true, force: true }));
  await runInstall('npm', ['install', ...INSTALL_OPTIONS, '--prefix', folder, 'pm2@latest'], folder, OFFLINE);
  return path.join(folder, 'node_modules', 'pm2', 'bin', 'pm2');
}

function optionsInGuide(): string[] {
  const page = readFileSync(path.join(ROOT, 'docs', 'guide', 'frameworks.md'), 'utf8');
  return (/^pm2 start \S+ (.*)$/m.exec(page)?.[1] ?? assert.fail('the guide has no pm2 command')).split(' ');
}

export async function checkReload(
  t: TestContext,
  project: Project,
  folder: string,
  given: Readonly<Record<string, string> & { HOLD_FILE: string }>,
  moreOptions: readonly string[] = [],
): Promise<void> {
  const [program, [port = 0]] = await Promise.all([(installed ??= installPm2()), freePorts(1)]);
  const home = mkdtempSync(path.join(tmpdir(), 'quorate-pm2-home-'));
  const env = { ...given, PM2_HOME: home, HOST: 'localhost', PORT: String(port) };
  const pm2 = (...args: string[]): Promise<string> => run(process.execPath, [program, ...args], folder, env);
  t.after(() => pm2('kill').finally(() => rmSync(home, { recursive: true, force: true })));

  const logFile = path.join(home, 'application.log');
  const log = (): string => (existsSync(logFile) ? readFileSync(logFile, 'utf8') : '');
  const until = (what: string, condition: () => unknown): Promise<unknown> =>
    waitUntil(condition, what, { timeoutMs: 60_000, evidence: log });
  const visit = (): Promise<boolean> =>
    fetch(`http://localhost:${port}/visit`, { headers: { connection: 'close' } }).then(
      ({ ok }) => ok,
      () => false,
    );

  const [script = '', ...args] = project.start;
  const options = [...optionsInGuide(), ...moreOptions, '--log', logFile, '--merge-logs'];
  writeFileSync(env.HOLD_FILE, '');
  await pm2('start', script, ...options, ...(args.length > 0 ? ['--', ...args] : []));
  await until('a request succeeds', visit);
  await until('its job runs', () => log().includes('holding a job'));
  const pids = (await pm2('pid')).trim().split(/\s+/);

  // In cluster mode, pm2 stops one process after the other, and the job must still run when it is its process's turn.
  const events = (text: string): number => readFileSync(path.join(home, 'pm2.log'), 'utf8').split(text).length - 1;
  let idleAtMs = performance.now();
  const waited = until('pm2 waits for a process', () => {
    if (events('Stopping app') === events('exited with code')) idleAtMs = performance.now();
    return performance.now() - idleAtMs > JOB_MS;
  });
  await Promise.all([pm2('reload', 'all'), waited.finally(() => rmSync(env.HOLD_FILE))]);
  assert.equal(events('SIGKILL'), 0);
  assert.match(log(), /mail v1 1\b/);
  assert.ok((await pm2('pid')).split(/\s+/).every((pid) => !pids.includes(pid)));

  await until('a request succeeds again', visit);
  await until('the new process runs a job', () => /mail v1 2\b/.test(log()));
  assert.deepEqual(log().match(/holding a job|mail v1 1\b/g), ['holding a job', 'mail v1 1'], log());
}
