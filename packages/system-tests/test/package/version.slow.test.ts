/** An operator must be able to tell from the printed version which cluster version a program writes. */

import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { test } from 'node:test';
import { QUORATE_VERSION } from '@quorate/server/common/version';
import { WORKSPACES } from '@quorate/testkit';
import { frozenFile, frozenVersions, previousRelease, surplusPrograms } from '@quorate/testkit/releases/frozen';
import { releasedNames } from '@quorate/testkit/releases/names';
import { VERSIONS } from '@quorate/transport/wire';

const ROOT = new URL('../../../../../', import.meta.url);
const read = (file: string): string => readFileSync(new URL(file, ROOT), 'utf8');

test('the reference lists a distinct release for every cluster version', () => {
  const rows = [...read('docs/reference/cluster-versions.md').matchAll(/^\| (\d+) \| (\d+\.\d+\.\d+) \|/gm)];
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
  assert.equal(/^## (?!Unreleased)(.*)$/m.exec(read('CHANGELOG.md'))?.[1], QUORATE_VERSION);
});

test('a copy of the previous release is available for compatibility tests', () => {
  const version = previousRelease();
  const missing = (['programs', 'data', 'chart', 'names'] as const).filter((part) =>
    part === 'names' ? !releasedNames().releases.includes(version) : !existsSync(frozenFile(part, version)),
  );
  const remedy = 'build a checkout of its tag, and run node tools/dist/freeze/main.js CHECKOUT';
  assert.deepEqual(missing, [], `release ${version} is not frozen (${missing.join(', ')}): ${remedy}`);
});

test('frozen programs do not pile up, while the data of every release stays', () => {
  const releases = ['0.6.0', '0.7.0', '0.8.0', '0.9.0', '0.10.0', '0.11.0', '0.12.0', '0.13.0'] as const;
  assert.deepEqual(surplusPrograms(releases), ['0.8.0', '0.11.0']);
  assert.deepEqual(surplusPrograms(frozenVersions('programs')), []);

  // Release 0.6.0 was the first to freeze its data.
  const headings: string[] = read('CHANGELOG.md').match(/(?<=^## ).*/gm) ?? [];
  const published = headings.slice(1, headings.indexOf('0.6.0') + 1);
  assert.deepEqual(
    published.filter((release) => !(frozenVersions('data') as readonly string[]).includes(release)),
    [],
  );
});
