/** Sets V8's flags, except those that the user has set or that V8 does not know. */
import { setFlagsFromString } from 'node:v8';

/** The newest V8 with which the tests check the flags: that of Node.js 26. */
const NEWEST_TESTED = { major: 14, minor: 6 } as const;

let listedFlags: readonly string[] | undefined;

/**
 * Sets a flag. V8 would print an error for a flag that it no longer has, so an untested version is first asked for its
 * list.
 */
export function setFlag(flag: string, v8Version: string = process.versions.v8): void {
  // Deno ignores flags at run time, and Bun throws.
  if ('deno' in process.versions || 'bun' in process.versions) return;
  const [major = 0, minor = 0] = v8Version.split('.').map(Number);
  const isTested = major < NEWEST_TESTED.major || (major === NEWEST_TESTED.major && minor <= NEWEST_TESTED.minor);
  if (isTested || isFlagGiven(flag, (listedFlags ??= listFlags()))) setFlagsFromString(flag);
}

function listFlags(): readonly string[] {
  try {
    const { execFileSync } = process.getBuiltinModule('node:child_process');
    const help = execFileSync(process.execPath, ['--v8-options'], { encoding: 'utf8', stdio: 'pipe', timeout: 5_000 });
    return help.match(/(?<=^ {2})--[\w-]+/gm) ?? [];
  } catch {
    // The process may lack the permission to start another. The server also works without the flags.
    return [];
  }
}

/** Whether the Node.js arguments (process.execArgv) contain the flag, with any value. */
export function isFlagGiven(flag: string, given: readonly string[]): boolean {
  return given.some((argument) => nameOf(argument) === nameOf(flag));
}

/**
 * Normalizes a flag to `--name`, without its value or `no` prefix. V8 treats `_` as `-`, and also accepts `-name` and
 * `--noname`.
 */
function nameOf(flag: string): string {
  return flag
    .replaceAll('_', '-')
    .replace(/=.*/, '')
    .replace(/^--?(no-?)?/, '--');
}
