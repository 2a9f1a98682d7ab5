/** Reads a directory in the order of an S3 listing. A week's log has 600,000 names, so they are sorted in slices. */
import { opendir } from 'node:fs/promises';
import { setImmediate } from 'node:timers/promises';

const SLICE_NAMES = 4096;

async function merged(one: readonly string[], other: readonly string[]): Promise<string[]> {
  const all: string[] = [];
  for (let left = 0, right = 0; left < one.length || right < other.length; ) {
    const isLeft = right === other.length || (left < one.length && (one[left] as string) < (other[right] as string));
    if (all.push((isLeft ? one[left++] : other[right++]) as string) % (4 * SLICE_NAMES) === 0) await setImmediate();
  }
  return all;
}

/** Returns the wanted names in order. The name of a directory ends with a slash. */
export async function sortedNames(directory: string, isWanted: (name: string) => boolean): Promise<string[]> {
  const slices: string[][] = [];
  const names: string[] = [];
  for await (const entry of await opendir(directory, { bufferSize: 1024 })) {
    const name = entry.isDirectory() ? `${entry.name}/` : entry.name;
    if (isWanted(name) && names.push(name) === SLICE_NAMES) slices.push(names.splice(0).toSorted());
  }
  slices.push(names.toSorted());
  while (slices.length > 1) slices.push(await merged(slices.shift() ?? [], slices.shift() ?? []));
  return slices[0] ?? [];
}
