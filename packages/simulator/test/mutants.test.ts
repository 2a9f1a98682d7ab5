/**
 * Checks that every mutant (a patch that injects a bug) still applies to the code. Also checks that every known bug has
 * a mutant, or a stated reason for having none.
 */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { mutants, withoutMutant } from '../mutants/catalogue.js';
import { changedFiles, ROOT } from '../mutants/workshop.js';

/** A script that syntax-checks all mutated files in one process. `node --check` would need one process per file. */
const PARSE_ALL = `
  const texts = JSON.parse(require('node:fs').readFileSync(0, 'utf8'));
  for (const { name, text } of texts) new (require('node:vm').SourceTextModule)(text, { identifier: name });
  console.log(texts.length + ' parsed');
`;

test('the code that each mutant replaces occurs exactly once in the compiled file', () => {
  const problems: string[] = [];
  for (const mutant of mutants) {
    try {
      assert.ok(changedFiles(ROOT, mutant).size > 0, `mutant ${mutant.name} changes nothing`);
    } catch (error) {
      problems.push((error as Error).message);
    }
  }
  assert.deepEqual(problems, []);
});

test('every mutated file can be parsed', () => {
  const texts = mutants.flatMap((mutant) =>
    [...changedFiles(ROOT, mutant)].map(([file, text]) => ({ name: `${mutant.name}: ${file}`, text })),
  );
  const { stdout, stderr } = spawnSync(process.execPath, ['--experimental-vm-modules', '--eval', PARSE_ALL], {
    encoding: 'utf8',
    input: JSON.stringify(texts),
  });
  assert.equal(stdout, `${texts.length} parsed\n`, stderr);
});

test('every mutant has a unique name and is covered by the simulator or by an existing test file', () => {
  assert.equal(new Set(mutants.map(({ name }) => name)).size, mutants.length);
  for (const { name, test: file, outOfReach } of mutants) {
    assert.ok(outOfReach === undefined || file !== undefined, `${name}: nobody could see it`);
    assert.ok(file === undefined || existsSync(path.join(ROOT, file)), `${name}: there is no ${file}`);
  }
});

test('every bug in mutants/bugs.md has a mutant or a documented exemption', () => {
  const document = readFileSync(path.join(ROOT, 'packages', 'simulator', 'mutants', 'bugs.md'), 'utf8');
  const known = [...document.matchAll(/^- \*\*\[(B\d+)\]\*\*/gm)].map(([, id]) => id);
  const planted = mutants.flatMap(({ bug }) => (bug === 'own' ? [] : [bug]));
  const reasoned = withoutMutant.map(({ bug }) => bug);
  assert.deepEqual(new Set<unknown>([...planted, ...reasoned]), new Set<unknown>(known));
  assert.deepEqual(
    reasoned.filter((bug) => planted.includes(bug)),
    [],
  );
});
