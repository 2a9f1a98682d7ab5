/** V8 flags set by the user take precedence over Quorate's. */

/** `flag`: with its dashes, without a value. `given`: process.execArgv. */
export function isFlagGiven(flag: string, given: readonly string[]): boolean {
  return given.some((argument) => argument.split('=')[0] === flag);
}
