/** Checks the values of command-line options. */

export function positive(option: string, text: string): number {
  const value = Number(text);
  if (value > 0 && Number.isFinite(value)) return value;
  throw new Error(`--${option} takes a positive number, not '${text}'`);
}

/** Returns the names that match an option's regular expression, or all if the option is absent. */
export function matching(option: string, pattern: string | undefined, all: readonly string[]): readonly string[] {
  const found = all.filter((name) => new RegExp(pattern ?? '').test(name));
  if (found.length === 0) throw new Error(`--${option} matches none of: ${all.join('; ')}`);
  return found;
}
