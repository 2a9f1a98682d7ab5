/** Checks that the manual's tables of settings and etcd flags match the code. REWRITE=1 regenerates them. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { type Setting, settings } from '@quorate/server/config/settings';
import { type EtcdFlag, etcdFlags } from '../../src/etcd-command/flags.js';

/** The docs folder, relative to packages/server/dist/test. */
const DOCS = new URL('../../../../../docs/', import.meta.url);

/** Asserts that the table below a heading in a docs page has exactly the given rows. With REWRITE=1, replaces the table instead. */
function checkTable(page: string, heading: string, rows: readonly string[]): void {
  const file = new URL(page, DOCS);
  const text = readFileSync(file, 'utf8');
  const begin = text.indexOf('\n', text.indexOf(`${heading}\n`) + heading.length + 1) + 1;
  const [table = ''] = /^(?:\|.*\n)*/.exec(text.slice(begin)) ?? [];
  const expected = rows.map((row) => `${row}\n`).join('');
  if (process.env['REWRITE'] === '1') {
    writeFileSync(file, text.slice(0, begin) + expected + text.slice(begin + table.length));
  } else assert.equal(table, expected);
}

function code(text: string): string {
  return text === '' ? '' : `\`${text}\``;
}

function nameOf({ name }: EtcdFlag): string {
  return `\`--${name}\``;
}

function rowOf<T>({ name, doc, kind, default: value, required }: Setting<T>): string {
  const shown = required === 'no' ? code(value === undefined ? '' : kind.format(value)) : '(required)';
  return `| \`${name}\` | ${doc.replaceAll('<', '\\<')} | ${shown} |`;
}

test('docs/reference/settings.md has every setting with its text and default', () => {
  const rows = Object.values(settings).map((setting) => rowOf(setting as Setting<unknown>));
  checkTable('reference/settings.md', '| setting | meaning | default |', rows);
});

test('docs/operating/replacing-etcd.md has every supported flag with its default, and the others by reason', () => {
  const supported = etcdFlags.filter(({ standing }) => standing === 'supported');
  const rows = supported.map((flag) => `| \`--${flag.name}\` | ${code(flag.default)} | ${flag.remark} |`);
  checkTable('operating/replacing-etcd.md', "| supported flag | etcd's default | here |", rows);
  for (const standing of ['refused', 'ignored'] as const) {
    const flags = etcdFlags.filter((flag) => flag.standing === standing);
    const reasons = new Set(flags.map(({ remark }) => remark));
    const groups = [...reasons].map((reason) => {
      const named = flags.filter(({ remark }) => remark === reason).map(nameOf);
      return `| ${reason} | ${named.join(' ')} |`;
    });
    checkTable('operating/replacing-etcd.md', `| reason | ${standing} flags |`, groups);
  }
});
