/** Works out who leads and who has led from the reports of several members, which may disagree. */
import type { Leadership } from '@quorate/ui/protocol/cluster';
import { memberIdText } from '../../common/member-id.js';
import type { PollRound } from './report-poller.js';

/**
 * Returns the leader of the highest term that any member knows. A follower's report counts, because the leader may only
 * be out of this member's reach. A learner's does not: it never starts an election, so it goes on naming a dead leader.
 */
export function leaderOf({ members }: PollRound): number | undefined {
  const views = members.flatMap(({ report }) => report?.status ?? []);
  const term = Math.max(...views.map((view) => view.term));
  const isCredible = ({ id, role, leaderId }: (typeof views)[number]): boolean => {
    const leader = members.find(({ info }) => info.id === leaderId);
    const own = leader?.report?.status;
    if (own !== undefined && own.term === term) return id === leaderId;
    return leader !== undefined && (role !== 'learner' || leader.contact !== 'unreachable');
  };
  return views.find((view) => view.term === term && isCredible(view))?.leaderId;
}

/**
 * A leadership begins when the first member learned of it, and ends when the last one gave it up, or when the next one
 * begins.
 */
export function leadershipsOf(
  { members }: PollRound,
  leaderId: number | undefined,
  nameOf: (id: number) => string,
): readonly Leadership[] {
  const byTerm = new Map<number, { leaderId: number; fromAgoMs: number; toAgoMs: number }>();
  for (const { report, reportAgoMs = 0 } of members) {
    for (const { term, fromAgoMs, toAgoMs, ...known } of report?.leaderships ?? []) {
      const other = byTerm.get(term);
      byTerm.set(term, {
        leaderId: known.leaderId,
        fromAgoMs: Math.max(fromAgoMs + reportAgoMs, other?.fromAgoMs ?? 0),
        toAgoMs: Math.min(toAgoMs === undefined ? 0 : toAgoMs + reportAgoMs, other?.toAgoMs ?? Infinity),
      });
    }
  }

  const terms = [...byTerm].toSorted(([left], [right]) => left - right);
  return terms.map(([term, span], index) => {
    const next = terms[index + 1]?.[1];
    const lasts = next === undefined && span.leaderId === leaderId;
    return {
      term,
      leaderId: memberIdText(span.leaderId),
      leaderName: nameOf(span.leaderId),
      fromAgoMs: Math.round(span.fromAgoMs),
      toAgoMs: lasts ? undefined : Math.round(Math.min(span.fromAgoMs, Math.max(span.toAgoMs, next?.fromAgoMs ?? 0))),
    };
  });
}
