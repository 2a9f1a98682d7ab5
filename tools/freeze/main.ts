/**
 * Freezes a release for the tests of later ones: its programs, data that they wrote, and its Helm chart. Removes the
 * programs of older releases that the tests can do without.
 *
 * An argument names the built checkout of the release. Default: this repository, which gets the files in either case.
 */
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import {
  frozenFile,
  frozenVersions,
  type Part,
  pack,
  type ReleaseVersion,
  surplusPrograms,
} from '@quorate/testkit/releases/frozen';
import { ROOT } from '../files.js';
import { chartOf } from './chart.js';
import { dataOf } from './data.js';
import { programsOf } from './programs.js';

function fail(problem: string): never {
  console.error(problem);
  process.exit(1);
}

const checkout = path.resolve(process.argv[2] ?? ROOT);
const programs = path.join(checkout, 'packages', 'server', 'dist', 'programs');
if (!existsSync(path.join(programs, 'quorate.js'))) fail(`${checkout} is not a built checkout: run make build there`);
const { version } = JSON.parse(readFileSync(path.join(checkout, 'package.json'), 'utf8')) as {
  version: ReleaseVersion;
};

const PARTS = ['programs', 'data', 'chart'] as const;
const shown = (part: Part): string => path.relative(ROOT, frozenFile(part, version));
const existing = PARTS.filter((part) => existsSync(frozenFile(part, version))).map(shown);
if (existing.length > 0) fail(`${version} is frozen already. If it is not published yet, remove ${existing.join(' ')}`);

// Nothing is written until all parts are made, so that a failure leaves no half-frozen release.
const contents: Readonly<Record<(typeof PARTS)[number], Buffer>> = {
  programs: pack('programs', programsOf(programs)),
  chart: pack('chart', chartOf(checkout)),
  data: pack('data', await dataOf(programs)),
};
for (const part of PARTS) {
  writeFileSync(frozenFile(part, version), contents[part]);
  console.log(`${shown(part)}: ${Math.ceil(contents[part].length / 1024)} KiB`);
}

for (const release of surplusPrograms(frozenVersions('programs'))) {
  rmSync(frozenFile('programs', release));
  console.log(`${path.relative(ROOT, frozenFile('programs', release))}: removed`);
}
