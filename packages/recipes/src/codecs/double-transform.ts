/**
 * Refuses a write that would transform a field twice.
 *
 * Example: a schema converts a stored field from seconds to milliseconds. A program reads milliseconds but must write
 * seconds. If it copies the field unchanged, every write converts the field again.
 */
import { invalid } from '@quorate/store/common/errors';
import { copyOfJson } from '@quorate/store/common/json';
import type { SchemaRun, Trial } from './schema.js';
import { describePath, differences, isContainer, type Path, snapshotOf, valueAt } from './snapshots.js';

/** Checks JSON that the program has made from a value that it has read. `read` is that value's snapshot. */
export async function checkCopiedFields(read: unknown, json: unknown, run: SchemaRun): Promise<void> {
  const shown = snapshotOf(run.output);
  const copied = differences(json, shown).filter((path) => {
    const field = valueAt(json, path);
    return field !== undefined && !isContainer(field) && field === valueAt(read, path);
  });
  const further = copied.length === 0 ? undefined : await run.trial(JSON.parse(JSON.stringify(shown)));
  if (further === undefined || further.issues !== undefined) return;
  await checkTransformedOnce(copied, json, shown, snapshotOf(further.value), run.trial);
}

/**
 * `shown` is the snapshot of the output for `json`, and `further` that of the output for an output. A transform that is
 * safe to repeat, such as trimming, gives both the same field.
 */
export async function checkTransformedOnce(
  paths: readonly Path[],
  json: unknown,
  shown: unknown,
  further: unknown,
  trial: Trial,
): Promise<void> {
  const suspects = paths.filter((path) => valueAt(further, path) !== valueAt(shown, path));
  const again = suspects.length === 0 ? undefined : await trial(copyOfJson(json));
  if (again === undefined || again.issues !== undefined) return;

  // A field that differs in this last run too is the time or a random number.
  const repeated = snapshotOf(again.value);
  const path = suspects.find((one) => valueAt(repeated, one) === valueAt(shown, one));
  if (path === undefined) return;
  throw invalid(
    `the schema would transform ${describePath(path)} a second time: ` +
      'return the untransformed value, as you would pass it to put()',
  );
}
