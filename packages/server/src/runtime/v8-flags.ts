/** Detects V8 flags that the user has set, so that Quorate does not override them. */

/** Whether the Node.js arguments (process.execArgv) contain the flag, with any value. */
export function isFlagGiven(flag: string, given: readonly string[]): boolean {
  return given.some((argument) => nameOf(argument) === nameOf(flag));
}

/** Normalizes a flag to `--name`, without its value or `no` prefix. V8 treats `_` as `-`, and also accepts `-name` and `--noname`. */
function nameOf(flag: string): string {
  return flag
    .replaceAll('_', '-')
    .replace(/=.*/, '')
    .replace(/^--?(no-?)?/, '--');
}
