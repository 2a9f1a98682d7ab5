/** Finds and reads files of the repository, by their path from its root. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

export const ROOT = path.join(path.dirname(fileURLToPath(import.meta.url)), '..', '..');

export function read(file: string): string {
  return readFileSync(path.join(ROOT, file), 'utf8');
}

/** Lists the files with the given suffix in a directory and its subfolders. Skips `dist` and `node_modules`. */
export function filesOf(folder: string, ending: string): string[] {
  return readdirSync(path.join(ROOT, folder), { withFileTypes: true }).flatMap((entry) => {
    const at = `${folder}/${entry.name}`;
    if (entry.isDirectory()) return ['node_modules', 'dist'].includes(entry.name) ? [] : filesOf(at, ending);
    return entry.name.endsWith(ending) ? [at] : [];
  });
}

export function sources(folder: string): string[] {
  return [...filesOf(folder, '.ts'), ...filesOf(folder, '.tsx')];
}

/**
 * Returns the folder names of the packages that have sources, or tests. A checkout may still hold the build output of a
 * renamed package.
 */
export function packagesWith(part: 'src' | 'test'): string[] {
  return readdirSync(path.join(ROOT, 'packages')).filter((name) => existsSync(path.join(ROOT, 'packages', name, part)));
}

/** Whether an import names a module of Node.js or a third-party package. Bundles leave those out. */
export function isDependency(specifier: string): boolean {
  // The bundler has the helpers of @oxc-project/runtime built in, with which it compiles `await using`.
  return !/^(?:\.|@quorate\/|@oxc-project\/runtime\/)/.test(specifier) && !path.isAbsolute(specifier);
}
