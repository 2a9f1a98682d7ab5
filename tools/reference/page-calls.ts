/** Writes the table of docs/internals/web-page-calls.md. */
import { CALLS } from '@quorate/server/page';
import { code, table } from './markdown.js';

const NEEDS = { nobody: 'no login', user: 'a login', root: 'the role root' } as const;

export function pageCallsBlock(): string {
  // Calls with the same properties share a row.
  const groups = new Map<string, string[]>();
  for (const [name, { kind, needs = 'user', purpose }] of CALLS) {
    const properties = [kind, NEEDS[needs], purpose === 'status' ? 'yes' : 'no'].join('\t');
    groups.set(properties, [...(groups.get(properties) ?? []), code(name)]);
  }

  const rows = [...groups].map(([properties, names]) => [...properties.split('\t'), names.join(', ')]);
  return table(['kind', 'needs at least', 'works without a leader', 'calls'], rows);
}
