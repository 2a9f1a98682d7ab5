/** Formatting helpers for the playground's explanations. */

const LIST = new Intl.ListFormat('en-GB');

export function formatList(names: readonly string[]): string {
  return LIST.format(names.toSorted((a, b) => a.localeCompare(b, 'en', { numeric: true })));
}

export function formatSeconds(durationMs: number): string {
  return `${Number((durationMs / 1000).toFixed(2))} s`;
}

export function majorityOf(voters: number): number {
  return Math.floor(voters / 2) + 1;
}
