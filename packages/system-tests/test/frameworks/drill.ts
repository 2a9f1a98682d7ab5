/**
 * `make test-frameworks`: checks what docs/guide/frameworks.md promises, with the newest release of each framework.
 * `FRAMEWORKS=nuxt,next` selects projects.
 */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { emptyProject, run } from '../package/application.js';
import { checkHeldConnection } from './held-connections.js';
import { checkReload } from './pm2.js';
import { addProbes, jobsFileOf, replaceIn } from './probes.js';
import { install, OFFLINE, PROJECTS, type Project, setVersion } from './projects.js';
import { Server } from './server.js';

type Environment = Readonly<Record<string, string> & Record<'DATA_DIR' | 'HOLD_FILE', string>>;

/** Time in milliseconds for which a job outlasts the signal. A server that does not wait has ended by then. */
const JOB_MS = 2_000;
const DISK_BYTES = 200 * 2 ** 20;
const WITHOUT_MOUNTS =
  spawnSync('unshare', ['-rm', 'mount', '-t', 'tmpfs', 'tmpfs', '/mnt']).status !== 0 && 'needs a mount namespace';

/** Returns the environment of an application whose data directory does not exist yet. */
function environment(t: TestContext): Environment {
  const folder = emptyProject(t);
  return { ...OFFLINE, DATA_DIR: path.join(folder, 'data'), HOLD_FILE: path.join(folder, 'hold') };
}

/** Like environment(), with the variable that the guide prescribes for `next start`. */
function production(t: TestContext): Environment {
  return { ...environment(t), NEXT_MANUAL_SIG_HANDLE: 'true' };
}

async function checkBuild(project: Project, folder: string, env: Environment): Promise<void> {
  await run('npm', ['run', 'build'], folder, env);
  assert.ok(!existsSync(env.DATA_DIR));

  const { prerendered } = project;
  if (prerendered === undefined) return;
  assert.ok(readdirSync(folder, { recursive: true, encoding: 'utf8' }).some((file) => prerendered.test(file)));
}

async function checkRestart(t: TestContext, project: Project, folder: string): Promise<void> {
  const env = environment(t);
  const first = await Server.start(t, folder, () => project.start, env);
  await first.checkWork(1, 1);
  const visits = await first.visit(1);
  await first.until('the last job has run', () => first.linesWith(`mail v1 ${visits}`).length > 0);
  await first.stop();

  const second = await Server.start(t, folder, () => project.start, env);
  assert.ok((await second.visit(1)) > visits);
  await second.checkWork(1, 1);
  if (project.page !== undefined) {
    const shown = new RegExp(`\\b${await second.visit(1)} visits`);
    assert.match((await second.get(project.page))?.body ?? '', shown);
  }
  first.checkQuiet();
  second.checkQuiet();
}

async function checkSignal(t: TestContext, project: Project, folder: string, signal: NodeJS.Signals): Promise<void> {
  const env = production(t);
  writeFileSync(env.HOLD_FILE, '');
  const server = await Server.start(t, folder, () => project.start, env);
  await server.visit(1);
  await server.until('the job runs', () => server.linesWith('holding a job').length > 0);

  void server.process.kill(signal);
  await sleep(JOB_MS);
  rmSync(env.HOLD_FILE);

  const exit = project.raisesSignal ? { code: null, signal } : { code: 0, signal: null };
  assert.deepEqual(await server.process.waitExit(), exit, server.process.logText(40));
  assert.equal(server.linesWith('mail v1 1').length, 1, server.process.logText(40));
  server.checkQuiet();
}

async function checkFullDisk(t: TestContext, project: Project, folder: string): Promise<void> {
  const env = production(t);
  const disk = path.dirname(env.DATA_DIR);
  const FILLER_FILE = path.join(disk, 'filler');
  const wrapper = ['unshare', '-rm', 'sh', '-c', `mount -t tmpfs -o size=${DISK_BYTES} tmpfs "$0" && exec "$@"`, disk];
  const server = await Server.start(t, folder, () => project.start, { ...env, FILLER_FILE }, wrapper);
  await server.checkWork(1, 1);

  // Only the server's mount namespace has the small disk.
  const filler = `/proc/${server.process.pid}/root${FILLER_FILE}`;
  assert.throws(() => writeFileSync(filler, Buffer.alloc(DISK_BYTES)), { code: 'ENOSPC' });
  await server.until('the store stops', () => server.linesWith('ENOSPC').length > 0);
  rmSync(filler);

  const response = await server.until('a request succeeds', async () => {
    const found = await server.get('/visit');
    return found?.status === 200 && found;
  });
  assert.ok(Number(response.body.split(' ').at(-1)) > 10, response.body);
  await server.checkWork(1, 1);

  if (!project.hasSessions) return;
  // express-session sets a new cookie unless it finds the session in the store.
  const [cookie = ''] = (await server.get('/visit'))?.cookies[0]?.split(';') ?? [];
  const again = await fetch(`http://${server.process.address}/visit`, { headers: { cookie, connection: 'close' } });
  assert.deepEqual([cookie !== '', again.status, again.headers.getSetCookie()], [true, 200, []]);
}

async function checkBrokenTask(t: TestContext, project: Project, folder: string): Promise<void> {
  const server = await Server.start(t, folder, () => project.start, { ...production(t), BROKEN_TASK: '1' });
  await server.checkWork(1, 1);
  await server.until('the task has started four times', () => server.linesWith('broken task starts').length >= 4);
  await server.until('the fourth failure is reported', () => server.linesWith('failed 4 times').length > 0);

  const warnings = server.linesWith('QUORATE_').map((line) => line.replace(/.*Warning: /, ''));
  const counts = ['', ' 2 times', ' 4 times'];
  assert.deepEqual(
    warnings,
    counts.map((count) => `the task "broken" of keepStore("shop") failed${count}: the secret is missing`),
  );
  assert.equal(server.versions('mail', 0).length, 10);
}

async function checkMovedDirectory(t: TestContext, project: Project, folder: string): Promise<void> {
  const env = production(t);
  const server = await Server.start(t, folder, () => project.start, env);
  await server.visit(1);

  renameSync(env.DATA_DIR, `${env.DATA_DIR}-moved`);
  await server.until('the store stops', () => server.linesWith('rescued').length > 0);
  assert.equal((await server.get('/visit'))?.status, 500);
  assert.ok(!existsSync(path.join(env.DATA_DIR, 'wal')));
}

/** Edits a file, and sends requests until `isLoaded` holds for a response. None may fail. */
async function edit(
  server: Server,
  project: Project,
  file: string,
  version: number,
  isLoaded: (body: string) => boolean,
): Promise<void> {
  const failures: unknown[] = [];
  setVersion(file, version);

  await server.until(`version ${version} of ${file} runs`, async () => {
    const response = await server.get('/visit');
    const isRestarting = response === undefined && project.restarts;
    if (response?.status !== 200 && !isRestarting) failures.push(response ?? 'no response');
    return failures.length > 0 || (response !== undefined && isLoaded(response.body));
  });
  assert.deepEqual(failures, [], server.process.logText(40));
}

async function checkDevelopment(t: TestContext, project: Project, folder: string): Promise<void> {
  const server = await Server.start(t, folder, project.dev, environment(t));
  await server.until('the route is compiled', async () => (await server.get('/visit'))?.status === 200);
  await server.checkWork(1, 1);

  for (const version of [2, 3]) {
    await edit(server, project, path.join(folder, project.route), version, (body) => body.includes(`v${version}`));
    await edit(server, project, jobsFileOf(project, folder), version, () =>
      server.versions('mail', 0).includes(version),
    );

    await server.checkWork(version, version);
    if (project.page !== undefined) assert.match((await server.get(project.page))?.body ?? '', /\d+ visits/);
    await server.checkWork(version, version);
  }

  server.checkQuiet();
}

const selected = process.env['FRAMEWORKS']?.split(',');

for (const project of PROJECTS.filter(({ name }) => selected?.includes(name) ?? true)) {
  test(project.name, async (t) => {
    const folder = await install(t, project);

    await t.test('the types check, and the tests pass without a data directory', async (t) => {
      const env = environment(t);
      await run('npm', ['run', 'check'], folder, env);
      await run('npm', ['run', '--if-present', 'test'], folder, env);
      assert.ok(!existsSync(env.DATA_DIR));
    });

    addProbes(project, folder);
    await t.test('the build succeeds, and opens no store', (t) => checkBuild(project, folder, environment(t)));
    await t.test('requests, jobs and a schedule run, and the data outlasts a restart', (t) =>
      checkRestart(t, project, folder),
    );
    for (const signal of ['SIGTERM', 'SIGINT'] as const) {
      await t.test(`${signal} lets a job finish, and the process ends`, (t) => checkSignal(t, project, folder, signal));
    }
    for (const holder of ['a proxy', 'a stream'] as const) {
      await t.test(`the process ends although ${holder} keeps its connection`, (t) =>
        checkHeldConnection(t, project, folder, environment(t), holder),
      );
    }
    await t.test('a reload under pm2 cuts off no job', (t) => checkReload(t, project, folder, production(t)));

    await t.test('everything returns after a full disk', { skip: WITHOUT_MOUNTS }, (t) =>
      checkFullDisk(t, project, folder),
    );
    await t.test('a failing task warns rarely, and disturbs no other', (t) => checkBrokenTask(t, project, folder));
    await t.test('a moved directory is not opened empty', (t) => checkMovedDirectory(t, project, folder));

    await t.test('in development, no request fails and only the newest code runs after two edits', (t) =>
      checkDevelopment(t, project, folder),
    );

    if (project.name !== 'node') return;
    await t.test("a reload in pm2's cluster mode cuts off no job", async (t) => {
      replaceIn(path.join(folder, project.store), "?? '' }", "?? '', shared: true }");
      for (const file of [path.join(folder, project.route), jobsFileOf(project, folder)]) setVersion(file, 1);
      await checkBuild(project, folder, environment(t));
      await checkReload(t, project, folder, production(t), ['--instances', '2']);
    });
  });
}
