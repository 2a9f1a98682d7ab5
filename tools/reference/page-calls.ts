/** Writes the table of docs/internals/web-page-calls.md. */
import { CALLS } from '@quorate/server/page';
import { code, table } from './markdown.js';

const NEEDS = { nobody: 'no login', user: 'a login', root: 'the role root' } as const;

export function pageCallsBlock(): string {
  const rows = [...CALLS].map(([name, { kind, needs = 'user', purpose }]) => [
    code(name),
    kind,
    NEEDS[needs],
    purpose === 'status' ? 'yes' : '',
  ]);
  return table(['call', 'kind', 'needs at least', 'works without a leader'], rows);
}
