/** Collects the files of the Helm chart. */
import { readdirSync, readFileSync, statSync } from 'node:fs';
import path from 'node:path';

export function chartOf(checkout: string): ReadonlyMap<string, Buffer> {
  const chart = path.join(checkout, 'deploy', 'helm', 'quorate');
  const names = readdirSync(chart, { recursive: true, encoding: 'utf8' }).toSorted();
  const files = names.filter((name) => statSync(path.join(chart, name)).isFile());
  return new Map(files.map((name) => [name, readFileSync(path.join(chart, name))]));
}
