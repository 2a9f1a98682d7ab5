/** Creates directories in which `quorate` is installed from the built bundles, as it would be for a user. */

import { mkdirSync, mkdtempSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { entryPoints } from '@quorate/testkit';

const ROOT = fileURLToPath(new URL('../../../..', import.meta.url));
const PROGRAMS = path.join(ROOT, 'packages', 'server', 'dist', 'programs');
/** The bundled command line. */
export const QUORATE: string = path.join(PROGRAMS, 'quorate.js');

/**
 * Creates a temporary directory in which `quorate` is installed, and returns its path. `packages` lists further
 * dependencies to take from this repository, such as express.
 */
export function userFolder(packages: readonly string[] = []): string {
  const folder = mkdtempSync(path.join(tmpdir(), 'quorate-user-'));
  const modules = path.join(folder, 'node_modules');
  const quorate = path.join(modules, 'quorate');
  mkdirSync(quorate, { recursive: true });
  const entries = entryPoints();
  const exports = Object.fromEntries(entries.map((entry) => [entry, entry === '.' ? './index.js' : `${entry}.js`]));
  writeFileSync(path.join(quorate, 'package.json'), JSON.stringify({ name: 'quorate', type: 'module', exports }));
  for (const file of Object.values(exports)) {
    writeFileSync(path.join(quorate, file), `export * from ${JSON.stringify(path.join(PROGRAMS, file))};\n`);
  }
  for (const name of packages) symlinkSync(path.join(ROOT, 'node_modules', name), path.join(modules, name));
  return folder;
}
