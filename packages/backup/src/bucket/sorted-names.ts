/**
 * Reads a directory in the order of an S3 listing. A week's log has 600,000 files, so the sort yields to the event
 * loop.
 */
import { opendir, stat } from 'node:fs/promises';
import { setImmediate } from 'node:timers/promises';

const NAMES_PER_BATCH = 4096;

async function mergeSorted(one: readonly string[], other: readonly string[]): Promise<string[]> {
  const all: string[] = [];
  for (let left = 0, right = 0; left < one.length || right < other.length; ) {
    const isLeft = right === other.length || (left < one.length && (one[left] as string) < (other[right] as string));
    if (all.push((isLeft ? one[left++] : other[right++]) as string) % (4 * NAMES_PER_BATCH) === 0) await setImmediate();
  }
  return all;
}

async function readSorted(directory: string, isWanted: (name: string) => boolean): Promise<string[]> {
  const slices: string[][] = [];
  const names: string[] = [];
  for await (const entry of await opendir(directory, { bufferSize: 1024 })) {
    const name = entry.isDirectory() ? `${entry.name}/` : entry.name;
    if (isWanted(name) && names.push(name) === NAMES_PER_BATCH) slices.push(names.splice(0).toSorted());
  }
  slices.push(names.toSorted());
  while (slices.length > 1) slices.push(await mergeSorted(slices.shift() ?? [], slices.shift() ?? []));
  return slices[0] ?? [];
}

/** Returns the wanted names in order. The name of a directory ends with a slash. */
export async function sortedNames(directory: string, isWanted: (name: string) => boolean): Promise<string[]> {
  const { mtimeMs } = await stat(directory);
  const names = await readSorted(directory, isWanted);
  if ((await stat(directory)).mtimeMs === mtimeMs) return names;
  // A directory that grows while it is read may show a new log file but not the one before, which would look like a
  // gap. Every file up to the last one seen existed before this second pass.
  const last = names.at(-1) ?? '';
  return readSorted(directory, (name) => name <= last && isWanted(name));
}
