/**
 * Finds, packs and unpacks the files that tools/freeze keeps of each release.
 *
 * An archive is gzipped JSON that maps each file's path to its content: text for programs and the chart, and Base64 for
 * data.
 */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { gunzipSync, gzipSync } from 'node:zlib';

export type ReleaseVersion = `${number}.${number}.${number}`;
export type Part = 'programs' | 'data' | 'chart' | 'cluster';

const ROOT = fileURLToPath(new URL('../../../../../', import.meta.url));
const ENCODINGS: Readonly<Record<Part, BufferEncoding>> = {
  programs: 'utf8',
  data: 'base64',
  chart: 'utf8',
  cluster: 'base64',
};

const read = (file: string): string => readFileSync(path.join(ROOT, file), 'utf8');

export function frozenFile(part: Part, version: ReleaseVersion): string {
  const files: Readonly<Record<Part, string>> = {
    programs: `packages/system-tests/test/fixtures/quorate-${version}.json.gz`,
    data: `packages/system-tests/test/fixtures/data-${version}.json.gz`,
    chart: `packages/system-tests/test/fixtures/chart-${version}.json.gz`,
    cluster: `packages/system-tests/test/fixtures/cluster-${version}.json.gz`,
  };
  return path.join(ROOT, files[part]);
}

export function compareVersions(one: string, other: string): number {
  return one.localeCompare(other, 'en', { numeric: true });
}

/** Lists the releases of which this part is frozen, oldest first. */
export function frozenVersions(part: Part): readonly ReleaseVersion[] {
  const names = readdirSync(path.dirname(frozenFile(part, '0.0.0')));
  const versionOf = (name: string): ReleaseVersion => /\d+\.\d+\.\d+/.exec(name)?.[0] as ReleaseVersion;
  return names
    .filter((name) => name === path.basename(frozenFile(part, versionOf(name))))
    .map(versionOf)
    .toSorted(compareVersions);
}

/**
 * Returns the last release before the present code. While the changelog starts with "Unreleased", that is the release
 * whose number the packages still have. Once the present code has a number, it is the newest frozen release below it.
 */
export function previousRelease(): ReleaseVersion {
  const { version } = JSON.parse(read('package.json')) as { version: ReleaseVersion };
  if (/^## (.*)$/m.exec(read('CHANGELOG.md'))?.[1] === 'Unreleased') return version;

  const previous = frozenVersions('programs').findLast((release) => compareVersions(release, version) < 0);
  if (previous === undefined) throw new Error(`no release before ${version} is frozen`);
  return previous;
}

/** Returns a release's highest cluster version, from the table in the internals. */
export function clusterVersionOf(release: ReleaseVersion): number {
  const page = read('docs/internals/cluster-versions.md');
  const rows = [...page.matchAll(/^\| (\d+) \| (\d+\.\d+\.\d+) \|/gm)];
  return Number(rows.findLast(([, , first = '']) => compareVersions(first, release) <= 0)?.[1]);
}

/**
 * Returns the releases whose programs need not stay frozen: all but the present release and the previous one. The
 * previous one must outlast `make freeze`, because the tests of the tagged commit still upgrade from it.
 */
export function surplusPrograms(oldestFirst: readonly ReleaseVersion[]): readonly ReleaseVersion[] {
  return oldestFirst.slice(0, -2);
}

export function pack(part: Part, files: ReadonlyMap<string, Buffer>): Buffer {
  const texts = [...files].map(([name, bytes]) => [name, bytes.toString(ENCODINGS[part])]);
  return gzipSync(JSON.stringify(Object.fromEntries(texts)), { level: 9 });
}

export function unpack(part: Part, version: ReleaseVersion, folder: string): void {
  const files = JSON.parse(gunzipSync(readFileSync(frozenFile(part, version))).toString()) as Record<string, string>;
  for (const [name, text] of Object.entries(files)) {
    const file = path.join(folder, name);
    mkdirSync(path.dirname(file), { recursive: true });
    writeFileSync(file, text, ENCODINGS[part]);
  }
}
