/**
 * Stores the list of the members that created the cluster (the founders) in a file next to the log. The file is written before the first
 * log entry. If another founder's bootstrap is interrupted, that founder can later fetch the list from this member.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { staticIds } from '@quorate/replica';
import { type Founder, readFounders, together } from './expected-members.js';

const NAME = 'founders.json';

export function writeFounders(dir: string, founders: readonly Founder[]): void {
  writeFileSync(path.join(dir, NAME), `${JSON.stringify(founders, undefined, 2)}\n`);
}

/** Reads the stored founders. Returns undefined if this member is not a founder, or if the file is left over from a failed bootstrap. */
export function foundersOf(dir: string, clusterId: number): readonly Founder[] | undefined {
  try {
    const founders = readFounders(JSON.parse(readFileSync(path.join(dir, NAME), 'utf8')));
    return founders !== undefined && staticIds(together(founders)).clusterId === clusterId ? founders : undefined;
  } catch {
    return undefined;
  }
}
