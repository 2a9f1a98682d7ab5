/**
 * Decides which of two disagreeing full backups is wrong. A leader with corrupt memory uploads intact files with a matching hash, and a
 * replay from that backup then disagrees with every correct one. Only the members' consistency checks, whose results are in the log, show
 * which side is right.
 */

import type { CheckRecord } from '@quorate/core';
import { ArchiveError, type ArchiveErrorDetails } from '../common/errors.js';
import type { StoredFullRecord } from '../format/archive.js';

export type NamedFull = StoredFullRecord & { readonly name: string };

export interface Evidence {
  /** The full backups that the replay covers. It started from the first. */
  readonly fulls: readonly NamedFull[];
  /** The first full backup whose hash differs from the replayed state. */
  readonly unmatched: NamedFull | undefined;
  /** The results of the consistency checks in the replayed log, in order. */
  readonly checks: readonly CheckRecord[];
  /** Reads the id of the member that has uploaded a full backup. */
  readonly memberOf: (full: NamedFull) => Promise<number>;
}

/**
 * A member that a consistency check has found to differ. Without a majority, every compared member differs, and the check says nothing of
 * who is right.
 */
interface Suspect {
  readonly name: string;
  readonly hasMajority: boolean;
}

/** The error of `backup verify` when some full backups hold a wrong state, or may do so. */
export class Blame extends ArchiveError {
  /** Names of the full backups uploaded by members that differed from the majority. */
  readonly outvoted: readonly string[];
  /** Names of the full backups in a mismatch where either side may be right. */
  readonly conflicting: readonly string[];

  constructor(
    message: string,
    outvoted: readonly NamedFull[],
    conflicting: readonly NamedFull[],
    details?: ArchiveErrorDetails,
  ) {
    super('damaged', message, { ...details, choices: [...conflicting, ...outvoted].map(({ name }) => name) });
    this.outvoted = outvoted.map(({ name }) => name);
    this.conflicting = conflicting.map(({ name }) => name);
  }
}

/** Returns the member `id` if it differed in the first consistency check that included it from `index` on. */
function suspectAfter(index: number, id: number, checks: readonly CheckRecord[]): Suspect | undefined {
  for (const { members, differing } of checks.filter((check) => check.index >= index)) {
    const member = members.find((one) => one.id === id);
    const hasMajority = members.some(({ result }) => result === 'equal');
    if (member?.result === 'different' || differing.includes(id))
      return { name: member?.name ?? String(id), hasMajority };
    if (member?.result === 'equal') break;
  }
  return undefined;
}

async function suspectsOf({ fulls, checks, memberOf }: Evidence): Promise<ReadonlyMap<NamedFull, Suspect>> {
  const suspects = new Map<NamedFull, Suspect>();
  if (checks.every(({ result, differing }) => result !== 'different' && differing.length === 0)) return suspects;
  for (const full of fulls) {
    const suspect = suspectAfter(full.index, await memberOf(full), checks);
    if (suspect !== undefined) suspects.set(full, suspect);
  }
  return suspects;
}

function from(suspect: Suspect | undefined): string {
  return `comes from the member ${suspect?.name}, which a check then found to differ`;
}

/**
 * Returns a warning if a consistency check in the replayed log found that the backup's uploader differs. Release 0.6.0 does not flag such a
 * backup in the bucket.
 */
export function replayedCaveats(
  { name, index }: NamedFull,
  memberId: number,
  checks: readonly CheckRecord[],
): string[] {
  const suspect = suspectAfter(index, memberId, checks);
  return suspect === undefined ? [] : [`${name} ${from(suspect)}, so the restored data may be wrong`];
}

/**
 * Returns an error that names the wrong full backups. Returns undefined if all agree, and at least one comes from a member that is not
 * suspect.
 */
export async function blame(evidence: Evidence): Promise<Blame | undefined> {
  const { fulls, unmatched } = evidence;
  const agreeing = fulls.slice(0, unmatched && fulls.indexOf(unmatched));
  const [first] = fulls as [NamedFull];
  const last = agreeing.at(-1) ?? first;
  const suspects = await suspectsOf(evidence);
  const outvoted = fulls.filter((full) => suspects.get(full)?.hasMajority === true);
  const conflicting = fulls.filter((full) => suspects.get(full)?.hasMajority === false);
  const suspect = `${last.name} ${from(suspects.get(last))}`;
  if (unmatched === undefined) {
    if (suspects.size < fulls.length) return undefined;
    return new Blame(`${suspect}, and no other full backup confirms it`, outvoted, conflicting, { file: last.name });
  }
  const difference = `${unmatched.name} does not have the state that a replay from ${first.name} gives`;
  if (agreeing.every((full) => outvoted.includes(full)) && outvoted.includes(last) && !suspects.has(unmatched)) {
    const problem = `${suspect}, and does not lead to ${unmatched.name}: restore no moment between the two from it`;
    return new Blame(problem, outvoted, conflicting, { file: last.name });
  }
  if (outvoted.includes(unmatched) && !suspects.has(last)) {
    // The first full backup was only loaded and never compared, so it cannot be called the last good moment.
    const details = { file: unmatched.name, lastGood: last === first ? undefined : last };
    return new Blame(`${difference}, and ${from(suspects.get(unmatched))}`, outvoted, conflicting, details);
  }
  const problem = `${difference}: one of the two is wrong, and no check of the members says which`;
  return new Blame(problem, outvoted, [...new Set([last, unmatched, ...conflicting])]);
}
