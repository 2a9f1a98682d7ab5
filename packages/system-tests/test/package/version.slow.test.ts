/** An operator must be able to tell from the printed version which cluster version a program writes. */

import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { test } from 'node:test';
import { QUORATE_VERSION } from '@quorate/server/common/version';
import { WORKSPACES } from '@quorate/testkit';
import { frozenFile, frozenVersions, previousRelease, surplusPrograms } from '@quorate/testkit/releases/frozen';
import { VERSIONS } from '@quorate/transport/wire';

const ROOT = new URL('../../../../../', import.meta.url);
const read = (file: string): string => readFileSync(new URL(file, ROOT), 'utf8');

test('the manual lists a distinct release for every cluster version', () => {
  const rows = [...read('docs/internals/cluster-versions.md').matchAll(/^\| (\d+) \| (\d+\.\d+\.\d+) \|/gm)];
  const releases = rows.map(([, , release = '']) => release);
  assert.equal(Number(rows.at(-1)?.[1]), VERSIONS.highest);
  assert.equal(new Set(releases).size, VERSIONS.highest);
  assert.ok(QUORATE_VERSION.localeCompare(releases.at(-1) ?? '', 'en', { numeric: true }) >= 0);
});

test('the packages, the chart, the changelog and the program all report the same version', () => {
  const manifests = WORKSPACES.map((folder) => `${folder}/package.json`);
  for (const file of ['package.json', ...manifests]) {
    assert.equal((JSON.parse(read(file)) as { version: string }).version, QUORATE_VERSION, file);
  }
  assert.equal(/^appVersion: (.*)$/m.exec(read('deploy/helm/quorate/Chart.yaml'))?.[1], QUORATE_VERSION);
  assert.ok(['Unreleased', QUORATE_VERSION].includes(/^## (.*)$/m.exec(read('CHANGELOG.md'))?.[1] ?? ''));
});

test('a copy of the previous release is available for compatibility tests', () => {
  const version = previousRelease();
  const missing = (['programs', 'data', 'chart'] as const).filter((part) => !existsSync(frozenFile(part, version)));
  const remedy = 'build a checkout of its tag, and run node tools/dist/freeze/main.js CHECKOUT';
  assert.deepEqual(missing, [], `release ${version} is not frozen (${missing.join(', ')}): ${remedy}`);
});

test('frozen programs do not pile up, while the data of every release stays', () => {
  assert.deepEqual(surplusPrograms(['1.0.0', '1.1.0', '1.2.0']), ['1.0.0']);
  assert.deepEqual(surplusPrograms(frozenVersions('programs')), []);

  // The list starts with the first release that froze its data, and has no gap up to the previous release.
  const minors = [...new Set(frozenVersions('data').map((release) => release.replace(/\.\d+$/, '')))];
  assert.equal(minors[0], '0.6');
  for (const [at, minor] of minors.slice(0, -1).entries()) {
    const [major = 0, second = 0] = minor.split('.').map(Number);
    assert.ok([`${major}.${second + 1}`, `${major + 1}.0`].includes(minors[at + 1] ?? ''), `a gap follows ${minor}`);
  }
});
