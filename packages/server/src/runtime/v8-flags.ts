/** V8 flags set by the user take precedence over Quorate's. */

/** Whether `given` (process.execArgv) sets `flag`, to any value. */
export function isFlagGiven(flag: string, given: readonly string[]): boolean {
  return given.some((argument) => nameOf(argument) === nameOf(flag));
}

/** Drops the value and the negation from a flag. V8 treats `_` as `-`, and also accepts `-flag` and `--noflag`. */
function nameOf(flag: string): string {
  return flag
    .replaceAll('_', '-')
    .replace(/=.*/, '')
    .replace(/^--?(no-?)?/, '--');
}
