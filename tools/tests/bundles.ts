/** Bundles only for the tests that run a bundle, because bundling takes ten times as long as a unit test. */
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { ROOT } from '../files.js';
import { compiledOf, packageOf } from './files.js';

/** The packages that test the whole product. */
const ALWAYS_BUNDLED = ['system-tests', 'bench'];
/** Matches the bundles' directory, and the parts of testkit that name or start the programs. */
const BUNDLE_USE = /dist\/programs|'programs'|\bshortLived\b|\bQUORATE_ETCD\b|servers\/modes/;
/** Matches the relative path of a module that is imported, or started as a child process. */
const MODULE_PATH = /(?<=')[\w./-]+\.js(?=')/g;

/** Whether the test file, or a helper that it reaches by relative paths, names a bundle. */
export function usesBundle(file: string): boolean {
  if (ALWAYS_BUNDLED.includes(packageOf(file))) return true;

  const modules = new Set([compiledOf(file)]);
  for (const module of modules) {
    const code = existsSync(module) ? readFileSync(module, 'utf8') : '';
    if (BUNDLE_USE.test(code)) return true;

    for (const relative of code.match(MODULE_PATH) ?? []) {
      if (!relative.includes('/src/')) modules.add(path.join(path.dirname(module), relative));
    }
  }
  return false;
}

/**
 * Rebuilds stale bundles if they are needed, and otherwise removes them. A test that usesBundle() overlooks then fails
 * on a missing file, instead of passing on old code.
 */
export function prepareBundles(areNeeded: boolean): void {
  const args = [path.join(ROOT, 'tools', 'dist', 'bundle.js'), ...(areNeeded ? [] : ['--remove-stale'])];
  const { status } = spawnSync(process.execPath, args, { stdio: 'inherit' });
  if (status !== 0) process.exit(status ?? 1);
}
