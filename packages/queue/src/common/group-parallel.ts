/** The stored number of a group's jobs that may run at a time. dispatch/group-places.ts enforces it. */
import { decodeUtf8 } from '@quorate/store/arguments/values';
import type { KeyValue } from '@quorate/store/backend/backend';
import type { QueueKeys } from './keys.js';
import type { QueueReader } from './reader.js';

/** Maximum limit of a group. A dispatcher reads all of a group's places for each job. */
export const GROUP_PARALLEL_MAX = 1_000;

/** Returns the key of a group's limit, or without a group, that of the default limit. */
export function groupParallelKey(keys: QueueKeys, group: string | undefined): string {
  return group === undefined ? keys.places : keys.placesOf(keys.groupPrefix(group));
}

/** Returns the limit that a key holds. A missing key, or one with an invalid value, means 1. */
export function groupParallelIn(found: KeyValue | undefined): number {
  const count = Number(found && decodeUtf8(found.value));
  return Number.isInteger(count) && count >= 1 ? Math.min(count, GROUP_PARALLEL_MAX) : 1;
}

export async function readGroupParallel(reader: QueueReader, group: string | undefined): Promise<number> {
  const [own, shared] = await reader.get([groupParallelKey(reader.keys, group), reader.keys.places], {
    keysOnly: false,
  });
  return groupParallelIn(own ?? shared);
}
