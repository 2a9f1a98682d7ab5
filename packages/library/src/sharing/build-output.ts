/** Refuses a data directory that the application's next build or install would erase. */
import { existsSync, realpathSync } from 'node:fs';
import path from 'node:path';
import { unusableDirectoryError } from '@quorate/member/starting';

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

  // A checkout is no build's output, even in a ~/build beside the package.json of a stray `npm install`.
  return base === '' || existsSync(path.format({ dir: folder, base: '.git' })) ? undefined : enclosingBuildOutput(dir);
}

/** Resolves symlinks, also above a directory that does not exist yet. */
function realPathOf(folder: string): string {
  const { dir, base } = path.parse(folder);
  return existsSync(folder) || base === '' ? realpathSync(folder) : path.join(realPathOf(dir), base);
}

export function refuseBuildOutput(dir: string): void {
  // A build removes a link to a volume, but not the volume's data.
  const folder = enclosingBuildOutput(realPathOf(path.resolve(dir)));
  if (folder === undefined) return;
  throw unusableDirectoryError(
    new Error(`${dir} is in ${folder}, which the next build or install may erase`),
    '; move the directory out of there, and give open() its absolute path',
  );
}
