/** Finds the test files. The runner names each by the path of its source within the repository. */
import path from 'node:path';
import { filesOf, packagesWith, ROOT } from '../files.js';

/** Lists the sources, because `dist` may hold tests that were removed, and may lack some that the build skipped. */
export function testFiles(): string[] {
  const folders = [...packagesWith('test').map((name) => `packages/${name}`), 'bench', 'tools'];
  return folders.flatMap((folder) => filesOf(`${folder}/test`, '.test.ts')).toSorted();
}

/** Whether `npm test` runs the file. CONTRIBUTING.md says which tests are slow. */
export function isQuick(file: string): boolean {
  return !file.endsWith('.slow.test.ts');
}

/** Returns the absolute path of the compiled file. */
export function compiledOf(file: string): string {
  return path.join(ROOT, file.replace('/test/', '/dist/test/').replace(/\.ts$/, '.js'));
}

export function packageOf(file: string): string {
  return path.posix.basename(file.slice(0, file.indexOf('/test/')));
}

/**
 * Whether one of the fragments is part of the file's path. A fragment may also be the absolute path of the compiled
 * file.
 */
export function matches(file: string, fragments: readonly string[]): boolean {
  const compiled = compiledOf(file);
  const relative = path.relative(ROOT, compiled).replaceAll(path.sep, '/');
  return fragments.some((fragment) => file.includes(fragment) || relative.includes(fragment) || compiled === fragment);
}
