/** One scenario for each package manager. It installs the archive without a lockfile, as a new user does. */
import assert from 'node:assert/strict';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import type { TestContext } from 'node:test';
import { ProcessCluster, STEADY_ENV } from '@quorate/testkit';
import { ROOT } from '../deploy/tools.js';
import { emptyProject, packedArchive, run, runInstall } from './application.js';

const PROGRAMS = path.join(ROOT, 'packages', 'system-tests', 'test', 'package', 'applications', 'package-managers');
const STEP_MS_MAX = 120_000;
/** Prints the options and the file with which Node.js runs the command line. */
const LOCATOR = `const program = require('node:path').join(require.resolve('quorate/package.json'), '../dist/programs/quorate.js');
  console.log(JSON.stringify([process.env.NODE_OPTIONS ?? '', program]));`;

export interface PackageManager {
  readonly program: string;
  /** The arguments that install a package. */
  readonly add: readonly string[];
  /** The arguments that run a program with the project's packages. */
  readonly exec: readonly string[];
  readonly env?: NodeJS.ProcessEnv;
  /** Whether the scenario includes its costliest step, which starts three members. */
  readonly startsMembers: boolean;
}

/** Runs the scenario, and returns the project's directory. */
export async function usePackage(t: TestContext, manager: PackageManager): Promise<string> {
  const { program, add, exec, env, startsMembers } = manager;
  const project = emptyProject(t);
  cpSync(PROGRAMS, project, { recursive: true });
  await runInstall(program, [...add, `quorate@file:${await packedArchive()}`], project, env);
  const execute = (...words: string[]): Promise<string> => run(program, [...exec, ...words], project, env, STEP_MS_MAX);

  await t.test("the README's program runs", async () => {
    const [, code = ''] = /```js\n([^`]*)```/.exec(readFileSync(path.join(ROOT, 'README.md'), 'utf8')) ?? [];
    writeFileSync(path.join(project, 'readme.mjs'), code);
    assert.equal(await execute('node', 'readme.mjs'), 'hello\n');
  });

  await t.test('an embedded store restores both kinds of backup, and takes over a directory', async () => {
    assert.equal(await execute('node', 'embedded.mjs'), 'directory blue\nfile blue\ntakeover blue\n');
  });

  await t.test('the package manager runs the command line', async () => {
    assert.match(await execute('quorate', '--version'), /^\d+\.\d+\.\d+\n$/);
  });

  const skip = !startsMembers && 'the seed chose the other package manager';
  await t.test('the command line works against three installed members', { skip }, async (step) => {
    // The members start without the package manager, which would not pass on a SIGKILL.
    writeFileSync(path.join(project, 'locator.cjs'), LOCATOR);
    const [options, file] = JSON.parse(await execute('node', 'locator.cjs')) as [string, string];
    const command = (): string[] => ['env', `NODE_OPTIONS=${options}`, process.execPath, file, 'serve'];
    const cluster = await ProcessCluster.start({ size: 3, command, env: STEADY_ENV });
    step.after(() => cluster.stop());
    const endpoints = cluster.addresses().join();
    const quorate = (...words: string[]): Promise<string> => execute('quorate', ...words, '-e', endpoints);

    await quorate('put', 'colour', 'green');
    assert.match(await quorate('get', 'colour'), /^green$/m);

    await execute('node', 'scheduler.mjs', endpoints);
    assert.match(await quorate('schedule', 'list'), /^new-year .*\d{4}-01-01/m);

    await quorate('snapshot', 'save', 'cluster.db');
    await execute('quorate', 'snapshot', 'restore', 'cluster.db', '--data-dir', 'from-cluster', '--name', 'a');
  });
  return project;
}
