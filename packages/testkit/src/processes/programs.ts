/** Commands that tests use to start Quorate and etcd members. */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { skipWithout } from '../common/tools.js';

/**
 * Node.js command for short-lived members. Disables V8's optimizing compiler, which would take a third of their CPU
 * time.
 */
export const SHORT_LIVED_NODE: readonly string[] = [process.execPath, '--no-opt'];

const PROGRAMS = fileURLToPath(new URL('../../../../server/dist/programs', import.meta.url));

/**
 * Returns the command of a short-lived program. tools/run-tests.ts may have precompiled the programs, which then start
 * faster.
 */
export function shortLived(name: 'quorate' | 'quorate-etcd'): readonly string[] {
  const { PRECOMPILED_PROGRAMS: folder } = process.env;
  if (folder === undefined) return [...SHORT_LIVED_NODE, path.join(PROGRAMS, `${name}.js`)];
  return [process.execPath, path.join(folder, `${name}.cjs`)];
}

export const QUORATE_ETCD: readonly string[] = shortLived('quorate-etcd');

/** Returns the `skip` option of node:test for a test that needs etcd. */
export function skipWithoutEtcd(): string | false {
  return skipWithout('etcd');
}

/** Returns the package's entry points, such as `.` and `./client`, from the list that the build has written. */
export function entryPoints(): readonly string[] {
  const files = readFileSync(path.join(PROGRAMS, '../../../../.build/libraries-entries.files'), 'utf8').split('\n');
  const names = files.map((file) => path.basename(file, '.js')).filter((name) => name !== 'browser');
  return names.map((name) => (name === 'index' ? '.' : `./${name}`));
}
