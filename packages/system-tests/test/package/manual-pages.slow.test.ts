/** Messages and alerts send an operator to pages of the manual, so the package must contain those pages. */
import assert from 'node:assert/strict';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { before, test } from 'node:test';
import { ROOT } from '../deploy/tools.js';
import { packedArchive, run } from './application.js';

const { anchorsOf, checkLinks } = (await import(
  new URL('../../../../../tools/dist/links.js', import.meta.url).href
)) as {
  anchorsOf: (text: string) => ReadonlySet<string>;
  checkLinks: (root: string, pages: string[], sources: string[], read: (file: string) => string) => string[];
};

const CITATION = /\bdocs\/[\w/-]+\.md(?:#[\w-]+)?/g;

function citationsIn(folder: string): string[] {
  const files = readdirSync(folder, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
  const cited = files.flatMap(
    (file) => readFileSync(path.join(file.parentPath, file.name), 'utf8').match(CITATION) ?? [],
  );
  assert.ok(cited.length > 0, `${folder} names no page`);
  return cited;
}

let unpacked = '';
before(async () => {
  const archive = await packedArchive();
  await run('tar', ['-xzf', path.basename(archive)], path.dirname(archive));
  unpacked = path.join(path.dirname(archive), 'package');
});

test('no link in the archive is broken', () => {
  const read = (file: string) => readFileSync(path.join(unpacked, file), 'utf8');
  const pages = readdirSync(unpacked, { recursive: true, encoding: 'utf8' }).filter((name) => name.endsWith('.md'));
  assert.deepEqual(checkLinks(unpacked, pages, [], read), []);

  assert.ok(read('docs/guide/locks.md').includes('](../../examples/recipes/fencing.mjs)'));
  assert.ok(read('README.md').includes('contributing (`CONTRIBUTING.md` in the repository)'));
});

test('the archive contains each page and heading that a message, an alert or a deployment file names', () => {
  const cited = [path.join(unpacked, 'dist', 'programs'), path.join(ROOT, 'deploy')].flatMap(citationsIn);

  const missing = [...new Set(cited)].filter((citation) => {
    const [page = '', anchor] = citation.split('#');
    const file = path.join(unpacked, page);
    return !existsSync(file) || (anchor !== undefined && !anchorsOf(readFileSync(file, 'utf8')).has(anchor));
  });
  assert.deepEqual(missing, []);
});
