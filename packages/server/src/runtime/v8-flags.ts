/** V8 flags set by the user take precedence over Quorate's. */

/** Whether `given` (process.execArgv) contains `flag`. Pass the flag with its dashes and without a value. */
export function isFlagGiven(flag: string, given: readonly string[]): boolean {
  return given.some((argument) => argument.split('=')[0] === flag);
}
