/** Checks the workflows in .github/, and the check of the tag that they run before they publish. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import { parse } from 'yaml';
import { ROOT, toolFor } from './tools.js';

const CHART = 'deploy/helm/quorate/Chart.yaml';
const RELEASE: Readonly<Record<string, string>> = {
  'package.json': '{ "version": "1.2.3" }',
  [CHART]: 'version: 1.2.3\nappVersion: "1.2.3"\n',
  'CHANGELOG.md':
    '# Changelog\n\n## 1.2.3\n\n### Fixed\n\n- [A](a.md#b), [C](https://c.example).\n\n## 1.2.2\n\nOld.\n',
};

interface Job {
  readonly needs?: string | readonly string[];
  readonly permissions?: Readonly<Record<string, string>>;
  readonly steps?: readonly { readonly run?: string }[];
}

const { jobs: JOBS } = parse(readFileSync(path.join(ROOT, '.github', 'workflows', 'release.yml'), 'utf8')) as {
  readonly jobs: Readonly<Record<string, Job>>;
};

function jobsBefore(name: string): readonly string[] {
  return [JOBS[name]?.needs ?? []].flat().flatMap((needed) => [needed, ...jobsBefore(needed)]);
}

function releaseNotes(t: TestContext, tag: string, changed: Readonly<Record<string, string>> = {}): unknown {
  const cwd = mkdtempSync(path.join(tmpdir(), 'quorate-release-'));
  t.after(() => rmSync(cwd, { recursive: true }));
  mkdirSync(path.join(cwd, path.dirname(CHART)), { recursive: true });
  for (const [file, text] of Object.entries({ ...RELEASE, ...changed })) writeFileSync(path.join(cwd, file), text);
  const env = { ...process.env, GITHUB_SERVER_URL: 'https://host.example', GITHUB_REPOSITORY: 'owner/repo' };
  const program = path.join(ROOT, 'tools', 'dist', 'release-notes.js');
  const { status, stdout, stderr } = spawnSync(process.execPath, [program, tag], { cwd, env, encoding: 'utf8' });
  return [status, stdout, stderr];
}

test('the workflows pass actionlint', async (t) => {
  // Without shellcheck, actionlint would silently leave out the workflows' scripts.
  const shellcheck = toolFor(t, 'shellcheck');
  if (shellcheck === undefined) return;
  const folder = path.join(ROOT, '.github', 'workflows');
  const workflows = readdirSync(folder).map((name) => path.join(folder, name));
  await toolFor(t, 'actionlint')?.run('-shellcheck', shellcheck.file, ...workflows);
});

test('the release workflow runs the tests first and publishes other artifacts only after npm approval', () => {
  assert.ok(jobsBefore('npm-stage').includes('test'));
  assert.ok(jobsBefore('npm-approval').includes('npm-stage'));
  const writers = Object.keys(JOBS).filter((name) => Object.values(JOBS[name]?.permissions ?? {}).includes('write'));
  assert.deepEqual(
    writers.filter((name) => !jobsBefore(name).includes('npm-approval')),
    ['npm-name', 'npm-stage'],
  );
});

test('the release workflow checks the name of the package before every other job', () => {
  assert.deepEqual(
    Object.keys(JOBS).filter((name) => !jobsBefore(name).includes('npm-name')),
    ['npm-name'],
  );
});

test('the npm-approval job succeeds only when the published tarball matches the tarball that was built', (t) => {
  if (process.platform !== 'linux') return t.skip('the job runs on Linux');
  const cwd = mkdtempSync(path.join(tmpdir(), 'quorate-release-'));
  t.after(() => rmSync(cwd, { recursive: true }));
  writeFileSync(path.join(cwd, 'quorate-1.2.3.tgz'), 'built');
  const statusOf = (served: string, afterPolls: number): number | null => {
    const shasum = createHash('sha1').update(served).digest('hex');
    const mocks = `VERSION=1.2.3; sleep() { ((++polls)); }; npm() { ((polls >= ${afterPolls})) && echo ${shasum}; }`;
    return spawnSync('bash', ['-ec', `${mocks}\n${JOBS['npm-approval']?.steps?.at(-1)?.run}`], { cwd }).status;
  };
  assert.equal(statusOf('built', 3), 0);
  assert.equal(statusOf('another', 3), 1);
  assert.equal(statusOf('built', 1000), 1);
});

test('the scripts pass shellcheck', async (t) => {
  const guest = 'packages/system-tests/test/guest';
  const names = readdirSync(path.join(ROOT, guest), { recursive: true, encoding: 'utf8' });
  const scripts = [
    ...names.filter((name) => name.endsWith('.sh')).map((name) => `${guest}/${name}`),
    '.ci/run',
    '.github/build-image.sh',
    'deploy/example-cluster.sh',
    'tools/install-test-tools.sh',
  ];
  await toolFor(t, 'shellcheck')?.run(...scripts.map((file) => path.join(ROOT, file)));
});

test('the release notes are generated from the first section of the changelog', (t) => {
  const notes = '### Fixed\n\n- [A](https://host.example/owner/repo/blob/v1.2.3/a.md#b), [C](https://c.example).\n';
  assert.deepEqual(releaseNotes(t, 'v1.2.3'), [0, notes, '']);
});

test('the release check lists every version number that does not match the git tag', (t) => {
  const changed = {
    'package.json': '{ "version": "1.2.2" }',
    [CHART]: 'version: 1.2.30\n',
    'CHANGELOG.md': '# Changelog\n\n## Unreleased\n\n## 1.2.3\n\nNew.\n',
  };
  const problems = [
    'package.json: version is 1.2.2, but the tag is v1.2.3',
    `${CHART}: version is 1.2.30, but the tag is v1.2.3`,
    `${CHART}: appVersion is missing, but the tag is v1.2.3`,
    'CHANGELOG.md: the first section is Unreleased, but the tag is v1.2.3',
    'CHANGELOG.md: the first section is empty',
  ];
  assert.deepEqual(releaseNotes(t, 'v1.2.3', changed), [1, '', `${problems.join('\n')}\n`]);
});

test('a prerelease version is rejected so that it is not published as "latest"', (t) => {
  assert.deepEqual(releaseNotes(t, 'v1.2.3-rc.1'), [1, '', "the tag must have the form v1.2.3, not 'v1.2.3-rc.1'\n"]);
});
