/**
 * Counts the keys that a migration would delete from the target, as a safeguard against swapping source and target by
 * mistake.
 */

import type { ClientStore } from '@quorate/client';
import { pluralize } from '@quorate/common/plural';
import { MigrationFailure } from './failure.js';

export interface TargetReplacement {
  /** Number of keys that exist only in the target and would be deleted. */
  readonly deleted: number;
  readonly targetKeys: number;
  readonly sourceKeys: number;
}

/**
 * Rejects with a MigrationFailure if the source is empty, or if the migration would delete more than `deletedMax` keys
 * from the target. `deletedMax` defaults to the number of keys in the source.
 */
export async function checkReplacement(
  source: ClientStore,
  target: ClientStore,
  deletedMax: number | undefined,
): Promise<TargetReplacement> {
  const replacement = await compare(source, target);
  const { deleted, targetKeys, sourceKeys } = replacement;
  if (sourceKeys === 0) {
    throw new MigrationFailure(
      `the source is empty, and the target has ${pluralize(targetKeys, 'key')}, which would be deleted: are --from and --to swapped?`,
    );
  }
  if (deleted > (deletedMax ?? sourceKeys)) {
    throw new MigrationFailure(
      `this would delete ${deleted} of the target's ${pluralize(targetKeys, 'key')}, and the source has ${sourceKeys}: ` +
        `are --from and --to swapped? Use --replace-target=${deleted} to confirm the deletion`,
    );
  }
  return replacement;
}

/**
 * Counts the keys that exist only in the target. Scans both clusters in key order and walks the two lists side by side.
 */
async function compare(source: ClientStore, target: ClientStore): Promise<TargetReplacement> {
  const there = source.kv.scan({ keysOnly: true });
  let [sourceKeys, targetKeys, deleted] = [0, 0, 0];
  let next = await there.next();
  const pass = async (): Promise<void> => {
    sourceKeys += 1;
    next = await there.next();
  };

  for await (const { key } of target.kv.scan({ keysOnly: true })) {
    while (next.value !== undefined && Buffer.compare(next.value.key, key) < 0) await pass();
    targetKeys += 1;
    if (next.value === undefined || !next.value.key.equals(key)) deleted += 1;
  }

  while (next.value !== undefined) await pass();
  return { deleted, targetKeys, sourceKeys };
}
