/** Pairs the items of a list in a schema's output with the stored items. */
import { invalid, type StoreError } from '@quorate/store/common/errors';
import { describePath, fieldOf, isContainer, isSame, type Path, snapshotOf } from './snapshots.js';

export interface Sources {
  /** The index of the stored item behind each item of the output. */
  readonly indexes: readonly (number | undefined)[];
  /** True if the schema has filtered out an item that cannot be told from another, different one. */
  readonly isDoubtful?: boolean;
}

/**
 * A schema may sort or filter a list, so an item is known by the fields that the schema leaves as they are, and then by
 * its order.
 */
export function sourcesOf(output: readonly unknown[], stored: readonly unknown[]): Sources {
  const inOrder = output.map((_, at) => at);
  const isComplete = output.length === stored.length;
  if (isComplete && output.every((item, at) => hasValuesOf(stored[at], item))) {
    return { indexes: inOrder };
  }

  const items = snapshotOf(output) as unknown[];
  const names = [undefined, ...(isContainer(items[0]) ? Object.keys(items[0]) : [])].filter((name) => {
    const texts = new Set(stored.map((item) => textAt(item, name)));
    return items.every((item) => texts.has(textAt(item, name)));
  });
  const keyOf = (item: unknown): string => names.map((name) => textAt(item, name)).join();
  const byKey = groupIndexes(stored, keyOf);
  const indexes = items.map((item) => byKey.get(keyOf(item))?.pop());
  if (isComplete && indexes.includes(undefined)) return { indexes: inOrder };

  const hasTwin = (at: number | undefined): boolean =>
    at !== undefined && (byKey.get(keyOf(stored[at])) ?? []).some((other) => !isSame(stored[other], stored[at]));
  return { indexes, isDoubtful: indexes.some(hasTwin) };
}

/** Whether an item has each stored field unchanged that it has at all. */
function hasValuesOf(stored: unknown, item: unknown): boolean {
  if (!isContainer(stored) || !isContainer(item)) return stored === item;
  let count = 0;
  for (const name in stored) {
    if (!(name in item)) continue;
    if (!hasValuesOf(stored[name], item[name])) return false;
    count += 1;
  }
  return count > 0 || Object.keys(stored).length === 0;
}

/** Without a name, the item itself counts. */
function textAt(item: unknown, name: string | undefined): string | undefined {
  return JSON.stringify(name === undefined ? item : fieldOf(item, name));
}

/** Returns the indexes of the items with each key, last first. */
export function groupIndexes<Item>(items: readonly Item[], keyOf: (item: Item) => string): Map<string, number[]> {
  const groups = new Map<string, number[]>();
  for (let at = items.length - 1; at >= 0; at--) {
    const key = keyOf(items[at] as Item);
    if (groups.get(key)?.push(at) === undefined) groups.set(key, [at]);
  }
  return groups;
}

export function unpaired(list: Path): StoreError {
  return invalid(
    `the schema sorts or filters ${describePath(list)} and converts its items, so they cannot be told apart: ` +
      'give each item a field that the schema leaves as it is, such as an id, or change the stored JSON with store.value(key).json().update()',
  );
}
