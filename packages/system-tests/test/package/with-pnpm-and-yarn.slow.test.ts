/** Uses the package under pnpm, which hides undeclared dependencies, and under Yarn, which patches node:fs. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import { shareOf } from '@quorate/testkit';
import { WITHOUT_SHELL } from '@quorate/testkit/common/capabilities';
import { emptyProject, run, runInstall } from './application.js';
import { usePackage } from './package-manager.js';

/** The usual seed chooses Yarn, whose patches reach the members' files. */
const WITH_MEMBERS = shareOf(['yarn', 'pnpm']);

/** Installs a package manager, and returns its directory. */
async function installed(t: TestContext, name: string): Promise<string> {
  const folder = emptyProject(t);
  await runInstall('npm', ['install', '--prefer-offline', '--ignore-scripts', '--no-audit', '--no-fund', name], folder);
  return folder;
}

/** Returns npm's registry, which the other package managers do not all look up. */
async function registry(folder: string): Promise<string> {
  return (await run('npm', ['config', 'get', 'registry'], folder)).trim().replace(/\/$/, '');
}

test('the package works under pnpm', { skip: WITHOUT_SHELL }, async (t) => {
  const home = await installed(t, 'pnpm@12.31.0');
  await usePackage(t, {
    program: path.join(home, 'node_modules', '.bin', 'pnpm'),
    add: ['add', '--registry', await registry(home), '--store-dir', path.join(home, 'store')],
    exec: ['exec'],
    startsMembers: WITH_MEMBERS.includes('pnpm'),
  });
});

test("the package works under Yarn with Plug'n'Play", { skip: WITHOUT_SHELL }, async (t) => {
  const home = await installed(t, '@yarnpkg/cli-dist@4.19.0');
  const address = new URL(await registry(home));
  const project = await usePackage(t, {
    program: path.join(home, 'node_modules', '.bin', 'yarn'),
    add: ['add'],
    exec: ['exec'],
    startsMembers: WITH_MEMBERS.includes('yarn'),
    env: {
      YARN_NPM_REGISTRY_SERVER: address.href.replace(/\/$/, ''),
      YARN_UNSAFE_HTTP_WHITELIST: address.hostname,
      YARN_GLOBAL_FOLDER: path.join(home, 'global'),
      YARN_ENABLE_TELEMETRY: '0',
    },
  });
  assert.ok(existsSync(path.join(project, '.pnp.cjs')), "Yarn has not used Plug'n'Play");
});
