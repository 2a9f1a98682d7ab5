/** Installs and builds only what the selected tests need, because bundling takes ten times as long as a unit test. */
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { ROOT } from '../files.js';
import { compiledOf, isQuick, packageOf } from './files.js';

/** The packages that test the whole product. */
const ALWAYS_BUNDLED = ['system-tests', 'bench'];
/** Matches the bundles' directory, and the parts of testkit that name or start the programs. */
const BUNDLE_USE = /dist\/programs|'programs'|\bshortLived\b|\bQUORATE_ETCD\b|servers\/modes/;
/** Matches the use of the compiler, or of the package's declarations. */
const DECLARATION_USE = /\.d\.ts|'typescript|\btsc\b|common\/compiled|assemble\.js/;
/** Matches the relative path of a module that is imported, or started as a child process. */
const MODULE_PATH = /(?<=')[\w./-]+\.js(?=')/g;

export function usesBundle(file: string): boolean {
  return ALWAYS_BUNDLED.includes(packageOf(file)) || mentions(file, BUNDLE_USE);
}

export function usesDeclarations(file: string): boolean {
  return !isQuick(file) && mentions(file, DECLARATION_USE);
}

export function usesArchive(file: string): boolean {
  return mentions(file, /\bPACKED_ARCHIVE\b/);
}

/** Whether the test file, or a helper that it reaches by relative paths, matches the pattern. */
function mentions(file: string, pattern: RegExp): boolean {
  const modules = new Set([compiledOf(file)]);
  for (const module of modules) {
    const code = existsSync(module) ? readFileSync(module, 'utf8') : '';
    if (pattern.test(code)) return true;

    for (const relative of code.match(MODULE_PATH) ?? []) {
      if (!relative.includes('/src/')) modules.add(path.join(path.dirname(module), relative));
    }
  }
  return false;
}

/** Stale bundles that no file needs are removed, so a test that usesBundle() overlooks cannot pass on old code. */
export function prepareFor(files: readonly string[]): void {
  // Under Wine, `make build` has come first, and has installed the compiler and the bundler of Linux.
  const isUnderWine = process.env['UNDER_WINE'] !== undefined;
  const args = [
    path.join(ROOT, 'tools', 'tasks', 'main.mjs'),
    'prepare-tests',
    ...(!isUnderWine && !files.every(isQuick) ? ['slow-tests'] : []),
    ...(files.some(usesBundle) ? ['bundles'] : []),
    ...(!isUnderWine && files.some(usesDeclarations) ? ['declarations'] : []),
  ];
  const { status } = spawnSync(process.execPath, args, { stdio: 'inherit' });
  if (status !== 0) process.exit(status ?? 1);
}
