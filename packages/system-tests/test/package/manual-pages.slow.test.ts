/** Messages and alerts send an operator to the manual, and the manual to files. The package must contain both. */
import assert from 'node:assert/strict';
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, test } from 'node:test';
import { ROOT } from '../deploy/tools.js';
import { packedArchive, run } from './application.js';

const { anchorsOf, checkLinks } = (await import(
  new URL('../../../../../tools/dist/links.js', import.meta.url).href
)) as {
  anchorsOf: (text: string) => ReadonlySet<string>;
  checkLinks: (root: string, pages: string[], sources: string[], read: (file: string) => string) => string[];
};

const CITATION = /\bdocs\/[\w/-]+\.md(?:#[\w-]+)?/g;
/** A path from the repository's root. `deploy/systemd/{quorate,live}.env` stands for two files. */
const REPOSITORY_PATH = /(?<![\w/.-])(?:(?:bench|deploy|examples|packages|tools)\/[\w/.{},-]*[\w}]|perf\.js|\.env\d)/g;
const NEEDS_CLONE = /\b(?:a|the) clone\b/;

function expand(name: string): string[] {
  const [braces, choices] = /\{(.*?)\}/.exec(name) ?? [];
  return braces === undefined ? [name] : (choices ?? '').split(',').flatMap((one) => expand(name.replace(braces, one)));
}

/** Returns the files that a page names, unless their section, or the page's opening, says that they need a clone. */
function filesNamedIn(page: string): string[] {
  const sections = page.replaceAll(/`[^`]+` in the repository/g, '').split(/^##+ /m);
  if (NEEDS_CLONE.test(sections[0] ?? '')) return [];
  const others = sections.filter((section) => !NEEDS_CLONE.test(section));
  return others.flatMap((section) => section.match(REPOSITORY_PATH) ?? []).flatMap(expand);
}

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
  unpacked = mkdtempSync(path.join(tmpdir(), 'quorate-unpacked-'));
  await run('tar', ['-xzf', archive, '--strip-components=1'], unpacked);
});
after(() => rmSync(unpacked, { recursive: true, force: true }));

test('no link in the archive is broken', () => {
  const read = (file: string) => readFileSync(path.join(unpacked, file), 'utf8');
  const pages = readdirSync(unpacked, { recursive: true, encoding: 'utf8' }).filter((name) => name.endsWith('.md'));
  assert.deepEqual(checkLinks(unpacked, pages, [], read), []);

  assert.ok(read('docs/guide/locks.md').includes('](../../examples/recipes/fencing.mjs)'));
  assert.ok(read('README.md').includes('contributing (`CONTRIBUTING.md` in the repository)'));
});

test('each file that a page names is in the archive, or is said to need a clone', () => {
  const pages = readdirSync(unpacked, { recursive: true, encoding: 'utf8' }).filter((name) => name.endsWith('.md'));
  const named = pages.flatMap((page) =>
    filesNamedIn(readFileSync(path.join(unpacked, page), 'utf8')).map((file) => ({ page, file })),
  );
  assert.ok(named.some(({ file }) => file === 'deploy/systemd/live.env'));
  // The reader creates Compose's file of variables.
  assert.deepEqual(
    named.filter(({ file }) => !existsSync(path.join(unpacked, file)) && file !== 'deploy/compose/.env'),
    [],
  );
});

test('the archive leaves out the internals', () => {
  assert.ok(!existsSync(path.join(unpacked, 'docs', 'internals')));
});

test('the archive has all of deploy/ but the Dockerfile, which builds from the sources', () => {
  const files = readdirSync(path.join(ROOT, 'deploy'), { recursive: true, encoding: 'utf8' });
  const missing = files.filter((file) => !existsSync(path.join(unpacked, 'deploy', file)) && !file.endsWith('/.env'));
  assert.deepEqual(missing.toSorted(), ['Dockerfile', 'Dockerfile.dockerignore']);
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
