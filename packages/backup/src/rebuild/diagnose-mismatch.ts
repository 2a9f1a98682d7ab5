/**
 * Decides which of two disagreeing full backups is wrong. A leader with corrupt memory uploads intact files with a
 * matching hash, and a replay from that backup then disagrees with every correct one. Only the members' consistency
 * checks, whose results are in the log, show which side is right.
 */

import type { CheckRecord } from '@quorate/replica';
import { ArchiveError, type ArchiveErrorDetails } from '../common/errors.js';
import type { StoredManifest } from '../format/archive.js';

export type NamedManifest = StoredManifest & { readonly name: string };

export interface ReplayResults {
  /** The full backups that the replay covers. It started from the first. */
  readonly fulls: readonly NamedManifest[];
  /** The first full backup whose hash differs from the replayed state. */
  readonly unmatched: NamedManifest | undefined;
  /** The results of the consistency checks in the replayed log, in order. */
  readonly checks: readonly CheckRecord[];
  /** Reads the id of the member that has uploaded a full backup. */
  readonly memberOf: (full: NamedManifest) => Promise<number>;
}

/**
 * A member that a consistency check has found to differ. Without a majority, every compared member differs, and the
 * check says nothing of who is right.
 */
interface DivergedMember {
  readonly name: string;
  readonly hasMajority: boolean;
}

/** The error of `backup verify` when some full backups hold a wrong state, or may do so. */
export class StateMismatchError extends ArchiveError {
  /** Names of the full backups uploaded by members that differed from the majority. */
  readonly outvoted: readonly string[];
  /** Names of the full backups in a mismatch where either side may be right. */
  readonly conflicting: readonly string[];

  constructor(
    message: string,
    outvoted: readonly NamedManifest[],
    conflicting: readonly NamedManifest[],
    details?: ArchiveErrorDetails,
  ) {
    super('damaged', message, { ...details, choices: [...conflicting, ...outvoted].map(({ name }) => name) });
    this.outvoted = outvoted.map(({ name }) => name);
    this.conflicting = conflicting.map(({ name }) => name);
  }
}

/** Returns the member `id` if it differed in the first consistency check that included it from `index` on. */
function divergenceAfter(index: number, id: number, checks: readonly CheckRecord[]): DivergedMember | undefined {
  for (const { members, differing } of checks.filter((check) => check.index >= index)) {
    const member = members.find((one) => one.id === id);
    const hasMajority = members.some(({ result }) => result === 'equal');
    if (member?.result === 'different' || differing.includes(id)) {
      return { name: member?.name ?? String(id), hasMajority };
    }
    if (member?.result === 'equal') break;
  }
  return undefined;
}

async function findDivergedUploaders({
  fulls,
  checks,
  memberOf,
}: ReplayResults): Promise<ReadonlyMap<NamedManifest, DivergedMember>> {
  const suspects = new Map<NamedManifest, DivergedMember>();
  if (checks.every(({ result, differing }) => result !== 'different' && differing.length === 0)) return suspects;
  for (const full of fulls) {
    const suspect = divergenceAfter(full.index, await memberOf(full), checks);
    if (suspect !== undefined) suspects.set(full, suspect);
  }
  return suspects;
}

function describeUploader(suspect: DivergedMember | undefined): string {
  return `comes from member ${suspect?.name}, which later failed a consistency check`;
}

/**
 * Returns a warning if a consistency check in the replayed log found that the backup's uploader differs. The
 * bucket may have no note that flags such a backup.
 */
export function divergedUploaderWarnings(
  { name, index }: NamedManifest,
  memberId: number,
  checks: readonly CheckRecord[],
): string[] {
  const suspect = divergenceAfter(index, memberId, checks);
  return suspect === undefined ? [] : [`${name} ${describeUploader(suspect)}, so the restored data may be wrong`];
}

/**
 * Returns an error that names the wrong full backups. Returns undefined if all agree, and at least one comes from a
 * member that is not suspect.
 */
export async function diagnoseMismatch(evidence: ReplayResults): Promise<StateMismatchError | undefined> {
  const { fulls, unmatched } = evidence;
  const agreeing = fulls.slice(0, unmatched && fulls.indexOf(unmatched));
  const [first] = fulls as [NamedManifest];
  const last = agreeing.at(-1) ?? first;

  const suspects = await findDivergedUploaders(evidence);
  const outvoted = fulls.filter((full) => suspects.get(full)?.hasMajority === true);
  const conflicting = fulls.filter((full) => suspects.get(full)?.hasMajority === false);
  const suspect = `${last.name} ${describeUploader(suspects.get(last))}`;

  if (unmatched === undefined) {
    if (suspects.size < fulls.length) return undefined;
    return new StateMismatchError(`${suspect}, and no other full backup confirms its contents`, outvoted, conflicting, {
      file: last.name,
    });
  }

  const difference = `${unmatched.name} does not match the state replayed from ${first.name}`;
  if (agreeing.every((full) => outvoted.includes(full)) && outvoted.includes(last) && !suspects.has(unmatched)) {
    const problem = `${suspect}. Replaying the log from that backup does not reproduce ${unmatched.name}. Do not use the earlier backup to restore to a point between the two backups`;
    return new StateMismatchError(problem, outvoted, conflicting, { file: last.name });
  }

  if (outvoted.includes(unmatched) && !suspects.has(last)) {
    // The first full backup was only loaded and never compared, so it cannot be called the last good moment.
    const details = { file: unmatched.name, lastGood: last === first ? undefined : last };
    return new StateMismatchError(
      `${difference}, and ${describeUploader(suspects.get(unmatched))}`,
      outvoted,
      conflicting,
      details,
    );
  }

  const problem = `${difference}: one of the two is wrong, and no consistency check shows which`;
  return new StateMismatchError(problem, outvoted, [...new Set([last, unmatched, ...conflicting])]);
}
