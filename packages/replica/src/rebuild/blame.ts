/**
 * Decides which full is wrong. A leader whose memory is damaged uploads a full with sound files and a fitting hash, and a replay from that
 * full then misses every sound one. Only the members' checks, whose results are in the log, tell the two sides apart.
 */
import { ArchiveError, type StoredFullRecord } from '@quorate/archive';
import type { CheckRecord } from '../core/members/check-record.js';

export type NamedFull = StoredFullRecord & { readonly name: string };

export interface Evidence {
  /** The fulls of a replay, which has started from the first. */
  readonly fulls: readonly NamedFull[];
  /** The first full whose state the replay has not given. */
  readonly unmatched: NamedFull | undefined;
  /** The results that the replay has passed, in their order. */
  readonly checks: readonly CheckRecord[];
  /** Reads the id of the member that has uploaded a full. */
  readonly memberOf: (full: NamedFull) => Promise<number>;
}

/** Returns the member's name, if the first check that compared it after `index` has found it to differ, with or without a majority. */
function differingAfter(index: number, id: number, checks: readonly CheckRecord[]): string | undefined {
  for (const { members, differing } of checks.filter((check) => check.index >= index)) {
    const member = members.find((one) => one.id === id);
    if (member?.result === 'different' || differing.includes(id)) return member?.name ?? String(id);
    if (member?.result === 'equal') break;
  }
  return undefined;
}

async function suspectOf(full: NamedFull, { checks, memberOf }: Evidence): Promise<string | undefined> {
  const hasVerdict = checks.some(({ result, differing }) => result === 'different' || differing.length > 0);
  return hasVerdict ? differingAfter(full.index, await memberOf(full), checks) : undefined;
}

function from(name: string): string {
  return `comes from the member ${name}, which a check then found to differ`;
}

/** Returns the warning of a restore that has replayed a verdict on its full. Release 0.6.0 leaves no note of that in the bucket. */
export function replayedDoubts({ name, index }: NamedFull, memberId: number, checks: readonly CheckRecord[]): string[] {
  const suspect = differingAfter(index, memberId, checks);
  return suspect === undefined ? [] : [`${name} ${from(suspect)}, so the restored data may be wrong`];
}

/** Returns undefined if the fulls agree, and one of them at least is beyond suspicion. The error's `choices` are the suspects. */
export async function blame(evidence: Evidence): Promise<ArchiveError | undefined> {
  const { fulls, unmatched } = evidence;
  const agreeing = fulls.slice(0, unmatched && fulls.indexOf(unmatched));
  const [first] = fulls as [NamedFull];
  const last = agreeing.at(-1) ?? first;
  const suspects: (string | undefined)[] = [];
  for (const full of agreeing) suspects.push(await suspectOf(full, evidence));
  const suspect = suspects.at(-1);
  if (unmatched === undefined) {
    if (suspect === undefined || suspects.includes(undefined)) return undefined;
    return new ArchiveError('damaged', `${last.name} ${from(suspect)}, and no other full confirms it`, {
      file: last.name,
      choices: agreeing.map(({ name }) => name),
    });
  }
  const difference = `${unmatched.name} does not have the state that a replay from ${first.name} gives`;
  const other = await suspectOf(unmatched, evidence);
  if (suspect !== undefined && other === undefined) {
    const problem = `${last.name} ${from(suspect)}, and does not lead to ${unmatched.name}: restore no moment between the two from it`;
    return new ArchiveError('damaged', problem, { file: last.name, choices: [last.name] });
  }
  if (other !== undefined && suspect === undefined) {
    // The replay has only loaded the first full, and has compared it with nothing.
    const lastGood = last === first ? undefined : last;
    return new ArchiveError('damaged', `${difference}, and ${from(other)}`, {
      file: unmatched.name,
      lastGood,
      choices: [unmatched.name],
    });
  }
  return new ArchiveError('damaged', `${difference}: one of the two is wrong, and no check of the members says which`, {
    choices: [last.name, unmatched.name],
  });
}
