/** Every package must expose its types to compilers that ignore `exports` (`moduleResolution: node`). */
import assert from 'node:assert/strict';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';

const PACKAGES = fileURLToPath(new URL('../../../..', import.meta.url));

interface Manifest {
  readonly name: string;
  readonly main?: string;
  readonly types?: string;
  readonly exports: Readonly<Record<string, { readonly types: string; readonly default: string }>>;
  readonly typesVersions?: { readonly '*': Readonly<Record<string, readonly string[]>> };
}

test('every entrance of a package is named in the old way too, with the same files', () => {
  for (const name of readdirSync(PACKAGES)) {
    const folder = path.join(PACKAGES, name);
    const manifest = JSON.parse(readFileSync(path.join(folder, 'package.json'), 'utf8')) as Manifest;
    const { '.': own, ...others } = manifest.exports;
    assert.deepEqual([manifest.types, manifest.main], [own?.types, own?.default], manifest.name);
    const entrances = Object.entries(others).map(([entrance, { types }]) => [entrance.slice('./'.length), [types]]);
    assert.deepEqual(manifest.typesVersions?.['*'] ?? {}, Object.fromEntries(entrances), manifest.name);
    for (const { types } of Object.values(manifest.exports)) assert.ok(existsSync(path.join(folder, types)), types);
  }
});
