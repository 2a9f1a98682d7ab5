/** Parses and formats sizes: a number of bytes, or a number with a unit such as `512MiB`, `1.5GiB` or `4GB`. */

const BINARY_UNITS = ['KiB', 'MiB', 'GiB', 'TiB'];
const PREFIXES = 'kmgt';

/**
 * Takes Kubernetes' `4Gi` too. A bare `4G` is refused, because Docker counts it in powers of 1024, and Kubernetes in
 * powers of 1000.
 */
const SIZE = /^(?:(\d{1,15}) ?b?|(\d{1,15}(?:\.\d{1,6})?) ?([kmgt])(b|ib?))$/;

/** Returns the size in whole bytes, or undefined if the text is invalid. */
export function parseSize(text: string): number | undefined {
  const [, bytes, count, prefix = '', suffix] = SIZE.exec(text.toLowerCase()) ?? [];
  if (bytes !== undefined) return Number(bytes);
  if (count === undefined) return undefined;
  return Math.round(Number(count) * (suffix === 'b' ? 1000 : 1024) ** (PREFIXES.indexOf(prefix) + 1));
}

/** Uses the largest unit that divides the size: 65536 becomes `64KiB`. */
export function formatSize(bytes: number): string {
  const at = BINARY_UNITS.findLastIndex((_, index) => bytes > 0 && bytes % 1024 ** (index + 1) === 0);
  return at === -1 ? String(bytes) : `${bytes / 1024 ** (at + 1)}${BINARY_UNITS[at]}`;
}
