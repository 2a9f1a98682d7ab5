/** The warning for a stored value that a follower or a cache skips. */

import type { Path } from '../codecs/snapshots.js';
import { describePaths } from '../codecs/stored-form.js';
import { warn } from '../common/retry.js';

/** Names only the fields that a schema has refused, because its messages may quote a secret. */
export function warnOfInvalid(what: string, error: unknown): void {
  const { paths } = Object(Object(error).cause ?? error) as { paths?: readonly Path[] };
  const detail = paths && `the schema refuses ${describePaths(paths)}`;
  // A browser prints the error instead of the text.
  warn(what, detail === undefined ? error : new Error(`${what}: ${detail}`), detail);
}
