/** `make test-frameworks`: checks what docs/guide/frameworks.md promises, with the newest release of each framework. */
import assert from 'node:assert/strict';
import { existsSync, renameSync } from 'node:fs';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import { emptyProject, run } from '../package/application.js';
import { install, PROJECTS, type Project, setVersion } from './projects.js';
import { Server } from './server.js';

type Environment = Readonly<Record<'DATA_DIR' | 'NEXT_TELEMETRY_DISABLED', string>>;

/** Returns the environment of an application whose data directory does not exist yet. */
function environment(t: TestContext): Environment {
  return { DATA_DIR: path.join(emptyProject(t), 'data'), NEXT_TELEMETRY_DISABLED: '1' };
}

async function checkProduction(t: TestContext, project: Project, folder: string, env: Environment): Promise<void> {
  const first = await Server.start(t, folder, () => project.start, { ...env, NEXT_MANUAL_SIG_HANDLE: 'true' });
  await first.checkWork(1, 1);
  const visits = await first.visit(1);
  assert.equal(await first.stop(), 0, first.process.logText(40));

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

/** A member stops by itself when its directory is moved. */
async function checkStoppedStore(t: TestContext, project: Project, folder: string, env: Environment): Promise<void> {
  const server = await Server.start(t, folder, () => project.start, env);
  await server.checkWork(1, 1);

  renameSync(env.DATA_DIR, `${env.DATA_DIR}-moved`);
  await server.until('the workers open a new store', () => existsSync(env.DATA_DIR));
  assert.equal(await server.visit(1), 1);
  await server.checkWork(1, 1);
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
    const isRestarting = response === undefined && project.restart === 'every edit';
    if (response?.status !== 200 && !isRestarting) failures.push(response ?? 'no response');
    return failures.length > 0 || (response !== undefined && isLoaded(response.body));
  });
  assert.deepEqual(failures, [], server.process.logText(40));
}

async function checkDevelopment(t: TestContext, project: Project, folder: string, env: Environment): Promise<void> {
  let server = await Server.start(t, folder, project.dev, env);
  await server.checkWork(1, 1);

  const workers = path.join(folder, project.workers);
  for (const version of [2, 3]) {
    await edit(server, project, path.join(folder, project.route), version, (body) => body.includes(`v${version}`));

    if (project.restart === 'by hand, for workers') {
      setVersion(workers, version);
      await server.checkWork(version, version - 1);
      await server.stop();
      server.checkQuiet();
      server = await Server.start(t, folder, project.dev, env);
    } else {
      await edit(server, project, workers, version, () => server.versions('mail', 0).includes(version));
    }

    await server.checkWork(version, version);
    if (project.page !== undefined) assert.match((await server.get(project.page))?.body ?? '', /\d+ visits/);
  }

  server.checkQuiet();
}

for (const project of PROJECTS) {
  test(project.name, async (t) => {
    const folder = await install(t, project);
    const production = environment(t);
    const development = environment(t);

    await t.test('the types check', async () => {
      await run('npm', ['run', 'check'], folder, production);
    });

    await t.test('the build succeeds, and opens no store', async () => {
      await run('npm', ['run', 'build'], folder, production);
      assert.ok(!existsSync(production.DATA_DIR));
    });

    await t.test('the built application serves, runs jobs and a schedule, and keeps its data over a restart', (t) =>
      checkProduction(t, project, folder, production),
    );

    await t.test('the built application outlasts a store that stops by itself', (t) =>
      checkStoppedStore(t, project, folder, environment(t)),
    );

    await t.test('in development, no request fails and only the newest code runs after two edits', (t) =>
      checkDevelopment(t, project, folder, development),
    );
  });
}
