/**
 * Checks that docs/reference/etcd-compatibility.md lists every method once, and that the fields and tests it names
 * exist.
 */
import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { describe, it } from 'node:test';
import { fileURLToPath } from 'node:url';
import { MESSAGES, METHODS_BY_PATH } from '@quorate/proto';

const ROOT = fileURLToPath(new URL('../../../../../', import.meta.url));
const PAGE = readFileSync(path.join(ROOT, 'docs', 'reference', 'etcd-compatibility.md'), 'utf8');
const STATES: ReadonlySet<string> = new Set(['full', 'partial', 'absent']);

/** Returns the rows of the table under the given heading, each as a list of cells. */
function rowsOf(chapter: string): string[][] {
  const [, text = ''] = PAGE.split(`\n## ${chapter}\n`);
  const [own = ''] = text.split('\n## ');
  const lines = own.split('\n').filter((line) => line.startsWith('| `'));
  return lines.map((line) =>
    line
      .split('|')
      .slice(1, -1)
      .map((cell) => cell.trim()),
  );
}

function quoted(cell = ''): string[] {
  return [...cell.matchAll(/`([^`]+)`/g)].map(([, name = '']) => name);
}

describe('docs/reference/etcd-compatibility.md', () => {
  const tests = new Map(
    [...PAGE.matchAll(/\[([A-Z])\] `([^`]+)`/g)].map(([, letter = '', file = '']) => [letter, file]),
  );

  it('lists every method', () => {
    const paths = rowsOf('Methods').flatMap(([cell]) => quoted(cell));
    assert.deepEqual(paths.toSorted(), [...METHODS_BY_PATH.keys()].toSorted());
  });

  it('mentions only messages and fields that exist', () => {
    for (const [messages, fields] of rowsOf('Fields')) {
      for (const message of quoted(messages)) {
        const known = Object.keys(MESSAGES[`etcdserverpb.${message}` as keyof typeof MESSAGES] ?? {});
        for (const field of quoted(fields)) assert.ok(known.includes(field), `${message}.${field}`);
      }
    }
  });

  it("states each method's support level and cites the corresponding tests", () => {
    assert.ok(tests.size > 0);
    for (const file of tests.values()) assert.ok(existsSync(path.join(ROOT, file)), `${file} does not exist`);
    for (const [, state = '', shownBy = ''] of rowsOf('Methods')) {
      assert.ok(STATES.has(state), `"${state}" is no state`);
      const letters = [...shownBy.matchAll(/\[([A-Z])\]/g)].map(([, letter = '']) => letter);
      assert.ok(letters.length > 0 && letters.every((letter) => tests.has(letter)), `"${shownBy}" names no tests`);
    }
  });
});
