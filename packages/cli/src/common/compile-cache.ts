/** Keeps V8's compiled code between commands. This file has no imports, so that it loads on any version of Node.js. */

const WRITABLE_BY_OTHERS = 0o022;

/**
 * Turns on Node.js's compile cache in `~/.cache/quorate`, if `~/.cache` exists. The cache's code runs with the user's
 * permissions, so no other user may be able to change it. Node.js's default is in the shared temporary directory.
 */
export function useCompileCache({ XDG_CACHE_HOME, HOME }: NodeJS.ProcessEnv): void {
  try {
    const { mkdirSync, statSync } = process.getBuiltinModule('node:fs');
    const path = process.getBuiltinModule('node:path');
    // Node.js 20 lacks this function.
    const { enableCompileCache } = process.getBuiltinModule('node:module') as {
      readonly enableCompileCache?: (directory: string) => unknown;
    };
    // Under sudo, HOME may still be the calling user's. Windows has no user ids, and so gets no cache.
    const isPrivate = (directory: string): boolean => {
      const { uid, mode } = statSync(directory);
      return uid === process.geteuid?.() && (mode & WRITABLE_BY_OTHERS) === 0;
    };

    const caches = XDG_CACHE_HOME || `${HOME}/.cache`;
    if (enableCompileCache === undefined || !caches.startsWith('/')) return;
    if (!isPrivate(path.dirname(caches)) || !isPrivate(caches)) return;
    mkdirSync(`${caches}/quorate`, { recursive: true, mode: 0o700 });
    if (isPrivate(`${caches}/quorate`)) enableCompileCache(`${caches}/quorate`);
  } catch {
    // A command works without the cache.
  }
}
