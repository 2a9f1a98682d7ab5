/** Damages a member's data as failing hardware would: one bit at a time. */
import { closeSync, existsSync, openSync, readdirSync, readFileSync, writeSync } from 'node:fs';
import path from 'node:path';
import { type Member } from '@quorate/member';

/** Flips a bit of the byte at `offset`, in place, so that a running member may go on writing to the file. */
export function flipBitAt(file: string, offset: number): void {
  const byte = readFileSync(file)[offset] ?? 0;
  const descriptor = openSync(file, 'r+');
  writeSync(descriptor, Uint8Array.of(byte ^ 1), 0, 1, offset);
  closeSync(descriptor);
}

/**
 * Flips a bit in the first copy of `text` in a data directory's log or snapshot. Returns the file's path within the
 * directory.
 */
export function flipBitOf(text: string, dir: string, folder: 'wal' | 'snapshots'): string {
  const names = existsSync(path.join(dir, folder)) ? readdirSync(path.join(dir, folder)) : [];
  for (const name of names.filter((one) => !one.endsWith('.tmp')).toSorted()) {
    const bytes = readFileSync(path.join(dir, folder, name));
    // The log puts a marker at the end of each sector, which may split one half of the text.
    const halves = [text.slice(0, text.length / 2), text.slice(text.length / 2)];
    const offset = halves.map((half) => bytes.indexOf(half)).find((found) => found !== -1);
    if (offset === undefined) continue;
    flipBitAt(path.join(dir, folder, name), offset);
    return `${folder}/${name}`;
  }
  throw new Error(`no file in ${dir}/${folder} contains ${text}`);
}

/** Flips a bit of a key's value in a member's memory. Different `bit`s make members differ in different ways. */
export function flipBitInMemory({ executor }: Pick<Member, 'executor'>, key: string, bit = 0): void {
  // The member's store returns a view of its memory.
  const value = executor.store().get(key)?.value;
  if (value === undefined) throw new Error(`there is no key ${key}`);
  value[0] = (value[0] ?? 0) ^ (1 << bit);
}
