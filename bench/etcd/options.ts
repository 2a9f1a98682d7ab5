/** Checks the values of command-line options. */

export function positive(option: string, text: string): number {
  const value = Number(text);
  if (value > 0 && Number.isFinite(value)) return value;
  throw new Error(`--${option} takes a positive number, not '${text}'`);
}
