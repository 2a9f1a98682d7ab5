/** Tests the source maps of the package's bundles. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { SourceMap } from 'node:module';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { packedArchive } from './application.js';

const ROOT = new URL('../../../../../', import.meta.url);
const PROGRAMS = new URL('../dist/programs/', pathToFileURL(await packedArchive()));
const read = (file: string, folder: URL): string => readFileSync(new URL(file, folder), 'utf8');
const mapOf = (file: string): SourceMap => new SourceMap(JSON.parse(read(`${file}.map`, PROGRAMS)));
const mapped = readdirSync(PROGRAMS)
  .filter((file) => file.endsWith('.map'))
  .map((file) => file.slice(0, -'.map'.length));

test('source maps of programs and libraries resolve to the TypeScript source line', () => {
  const text = 'was lost while its callback was running';
  const source = 'packages/recipes/src/locks/lock.ts';
  const lineIn = (code: string): number => code.split('\n').findIndex((line) => line.includes(text));
  const bundles = mapped.filter((file) => read(file, PROGRAMS).includes(text));
  assert.equal(bundles.length, 2);
  for (const file of bundles) {
    const code = read(file, PROGRAMS);
    assert.ok(code.trimEnd().endsWith(`//# sourceMappingURL=${file}.map`));
    const entry = mapOf(file).findEntry(lineIn(code), 40);
    assert.ok('originalLine' in entry);
    assert.deepEqual([entry.originalSource, entry.originalLine], [`../../${source}`, lineIn(read(source, ROOT))]);
  }
});

test('source maps contain no paths from the build machine', () => {
  const sources = mapped.flatMap((file) => mapOf(file).payload.sources);
  assert.ok(sources.length > 0);
  assert.deepEqual(
    sources.filter((source) => !/^\.\.\/\.\.\/packages\/(?!.*\.\.)/.test(source)),
    [],
  );
});
