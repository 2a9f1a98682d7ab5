/** Finds the items of one list in another form of that list, which a schema may have sorted, filtered or normalised. */
import { isContainer, isSame } from './snapshots.js';

/**
 * Returns each item's index in `others`, or -1 if that is uncertain. An item is known by those of its values that both
 * lists have equally often. Order decides only among equal items, because the schema may have changed the order.
 */
export function pair(items: readonly unknown[], others: readonly unknown[]): number[] {
  const [leaves, otherLeaves] = [items.map((item) => leavesOf(item)), others.map((item) => leavesOf(item))];
  const isShared = equallyOften(leaves.flat(), otherLeaves.flat());
  const textOf = (all: string[]): string => all.filter(isShared).toSorted().join();
  const [texts, otherTexts] = [leaves.map(textOf), otherLeaves.map(textOf)];

  const [isBalanced, last] = [equallyOften(texts, otherTexts), new Map(texts.map((text, at) => [text, items[at]]))];
  const uncertain = new Set(texts.filter((text, at) => !isBalanced(text) || !isSame(items[at], last.get(text))));
  return match(texts, otherTexts).map((index, at) => (uncertain.has(texts[at] as string) ? -1 : index));
}

/** Returns the index of each text in `others`, or -1. No index is returned twice. */
export function match(texts: readonly (string | undefined)[], others: readonly string[]): number[] {
  const indexes = new Map<unknown, number[]>(others.map((text) => [text, []]));
  for (let at = others.length - 1; at >= 0; at--) indexes.get(others[at])?.push(at);
  return texts.map((text) => indexes.get(text)?.pop() ?? -1);
}

function leavesOf(part: unknown, path: string = ''): string[] {
  if (!isContainer(part)) return [`${path}=${JSON.stringify(part)}`];
  return Object.keys(part).flatMap((name) => leavesOf(part[name], Array.isArray(part) ? path : `${path}.${name}`));
}

function equallyOften(texts: readonly string[], others: readonly string[]): (text: string) => boolean {
  const surplus = new Map<string, number>();
  for (const text of texts) surplus.set(text, (surplus.get(text) ?? 0) + 1);
  for (const text of others) surplus.set(text, (surplus.get(text) ?? 0) - 1);
  return (text) => surplus.get(text) === 0;
}
