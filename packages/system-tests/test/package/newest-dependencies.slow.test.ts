/**
 * Runs the guide's examples in a new install. The other tests use the versions in our lockfile, but a user gets the
 * newest that our ranges allow, so a release of a dependency can make this test fail.
 */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { ROOT } from '../deploy/tools.js';
import { emptyProject, packedArchive, run, runInstall } from './application.js';

const GUIDE_TEST = path.join(ROOT, 'packages', 'api', 'dist', 'test', 'guide.slow.test.js');
/** Examples that other tests run, with packages of their own. */
const ELSEWHERE = /^(chat|vendure)\b|nestjs/;

/** Returns the names of the other packages that the examples import. */
function importedPackages(): string[] {
  const examples = path.join(ROOT, 'examples');
  const files = readdirSync(examples, { recursive: true, encoding: 'utf8' });
  const names = files
    .filter((file) => /\.m[jt]s$/.test(file) && !ELSEWHERE.test(file))
    .flatMap((file) => [
      ...readFileSync(path.join(examples, file), 'utf8').matchAll(/ from '((?:@[\w-]+\/)?[\w.-]+)['/]/g),
    ])
    .map(([, name = '']) => name);
  return [...new Set(names)].filter((name) => name !== 'quorate' && !name.startsWith('.'));
}

test("the guide's examples print their documented output with the newest dependencies", async (t) => {
  const project = emptyProject(t);
  const options = ['--prefer-online', '--ignore-scripts', '--no-audit', '--no-fund'];
  await runInstall('npm', ['install', ...options, await packedArchive(), ...importedPackages()], project);

  const { packages } = JSON.parse(readFileSync(path.join(project, 'package-lock.json'), 'utf8')) as {
    packages: Record<string, { version?: string; dependencies?: object }>;
  };
  const direct = Object.keys({ ...packages['node_modules/quorate']?.dependencies, ...packages['']?.dependencies });
  const versions = direct.map((name) => {
    const entry = packages[`node_modules/quorate/node_modules/${name}`] ?? packages[`node_modules/${name}`];
    return `${name}@${entry?.version}`;
  });
  const installed = `installed: ${versions.join(' ')}`;
  t.diagnostic(installed);

  const args = ['--test-reporter=tap', '--test-name-pattern=documented output', GUIDE_TEST];
  const report = await run(process.execPath, args, project, { EXAMPLES_PROJECT: project }).catch(String);
  assert.ok(/^# pass 2\n# fail 0$/m.test(report), `${installed}\n${report}`);
});
