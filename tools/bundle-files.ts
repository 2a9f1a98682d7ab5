/** Says where the bundles are. */
import path from 'node:path';
import { ROOT } from './files.js';

/**
 * The directory of the bundles. Scripts that run a checkout, and benchmarks that compare two checkouts, rely on this
 * path.
 */
export const PROGRAMS = path.join(ROOT, 'packages', 'server', 'dist', 'programs');

/** Returns the file that lists a bundle's files. PROGRAMS may also hold older ones, which running members need. */
export function bundleListOf(kind: string): string {
  return path.join(ROOT, '.build', `${kind}.files`);
}
