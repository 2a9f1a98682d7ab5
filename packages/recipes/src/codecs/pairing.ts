/** Finds the items of one list in another form of that list, which a schema may have sorted or filtered. */
import { fieldOf, isContainer } from './snapshots.js';

/** Returns each item's index in `others`. An item is known by the fields that both lists share, then by its order. */
export function pair(items: readonly unknown[], others: readonly unknown[]): number[] {
  const indexesBy = (names: readonly string[]): number[] => {
    const textOf = (item: unknown): string => JSON.stringify(names.map((name) => fieldOf(item, name)));
    return match(items.map(textOf), others.map(textOf));
  };
  const names = isContainer(items[0]) ? Object.keys(items[0]) : [];
  return indexesBy(names.filter((name) => !indexesBy([name]).includes(-1)));
}

/** Returns the index of each text in `others`, or -1. No index is returned twice. */
export function match(texts: readonly string[], others: readonly string[]): number[] {
  const indexes = new Map(others.map((text): [string, number[]] => [text, []]));
  for (let at = others.length - 1; at >= 0; at--) indexes.get(others[at] as string)?.push(at);
  return texts.map((text) => indexes.get(text)?.pop() ?? -1);
}
