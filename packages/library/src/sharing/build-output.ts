/** Warns of a data directory that the application's next build or install would erase. */
import { existsSync, realpathSync } from 'node:fs';
import path from 'node:path';

const TOOL_FOLDERS: ReadonlySet<string> = new Set(['.next', '.nuxt', '.output', '.svelte-kit', 'node_modules']);
/** Directory names that count as build output only next to a package.json. */
const PROJECT_FOLDERS: ReadonlySet<string> = new Set(['dist', 'build', 'out']);

/**
 * Returns the build output directory that contains `folder`, if any. It recurses, because Next.js 16 miscompiles a
 * `for` loop whose step calls an import.
 */
function enclosingBuildOutput(folder: string): string | undefined {
  const { dir, base } = path.parse(folder);
  const isOutput =
    TOOL_FOLDERS.has(base) || (PROJECT_FOLDERS.has(base) && existsSync(path.format({ dir, base: 'package.json' })));
  if (isOutput) return folder;
  return base === '' ? undefined : enclosingBuildOutput(dir);
}

export function warnOfBuildOutput(dir: string): void {
  let real: string;
  try {
    // Resolve symlinks: a build removes a link to a volume, but not the volume's data.
    real = realpathSync(dir);
  } catch {
    // The store is open already, and advice must not make open() fail.
    return;
  }

  const folder = enclosingBuildOutput(real);
  if (folder === undefined) return;
  process.emitWarning(
    `the data directory ${real} is in ${folder}, which the next build or install may erase; stop the store, move the directory out of the project, and give open() its absolute path`,
    { code: 'QUORATE_DIRECTORY' },
  );
}
