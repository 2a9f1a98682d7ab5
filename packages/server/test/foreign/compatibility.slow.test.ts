/** Checks that docs/reference/etcd-compatibility.md lists every service of etcd, and that the fields it names exist. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { describe, it } from 'node:test';
import { fileURLToPath } from 'node:url';
import { MESSAGES, METHODS_BY_PATH } from '@quorate/proto';

const ROOT = fileURLToPath(new URL('../../../../../', import.meta.url));
const PAGE = readFileSync(path.join(ROOT, 'docs', 'reference', 'etcd-compatibility.md'), 'utf8');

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
  it("lists every service of etcd's API", () => {
    const services = [...METHODS_BY_PATH.keys()].flatMap((one) => /^\/(?:etcd|v3)\w+\.(\w+)/.exec(one)?.[1] ?? []);
    const listed = quoted(/^Quorate serves every method of .*/m.exec(PAGE)?.[0]);
    assert.deepEqual(new Set(listed), new Set(services));
  });

  it('mentions only messages and fields that exist', () => {
    for (const [messages, fields] of rowsOf('Fields')) {
      for (const message of quoted(messages)) {
        const known = Object.keys(MESSAGES[`etcdserverpb.${message}` as keyof typeof MESSAGES] ?? {});
        for (const field of quoted(fields)) assert.ok(known.includes(field), `${message}.${field}`);
      }
    }
  });
});
