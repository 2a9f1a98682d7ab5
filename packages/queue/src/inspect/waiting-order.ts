/** The order of a listing of waiting jobs: by priority, and within a priority round-robin across the groups. */
import type { CallOptions } from '@quorate/store/arguments/call-options';
import { decodeUtf8 } from '@quorate/store/arguments/values';
import type { BasicStore } from '@quorate/store/basic-store';
import { type KeyState, type QueueKeys, stateOf } from '../common/keys.js';
import { Backlog } from '../dispatch/backlog.js';
import type { BacklogJob } from '../dispatch/backlog-job.js';
import { byStartOrder } from '../dispatch/ready-jobs.js';
import { byTurn, type GroupMember, memberOf } from './group-jobs.js';

export interface Turn {
  /** The job's priority, or that of an earlier job of its group if that is lower. */
  readonly priority: number;
  /** Number of jobs of its group that start before it. */
  readonly round: number;
  /** The rank of its group's first job. */
  readonly position: number;
}

export interface WaitingJob extends Turn {
  readonly job: BacklogJob;
}

export interface WaitingOrder {
  readonly jobs: readonly WaitingJob[];
  /** The turn of the last job of each group, by the group's prefix. */
  readonly lastByGroup: ReadonlyMap<string, Turn>;
}

/** A job that is running or delayed is not listed, but takes its group's first round. */
const UNLISTED: Turn = { priority: Number.POSITIVE_INFINITY, position: -1, round: 0 };

/** Orders the waiting jobs among these keys. The order keys must come first. */
export function orderWaiting(
  keys: QueueKeys,
  states: readonly KeyState[],
  members: readonly GroupMember[],
): WaitingOrder {
  const groups = members.map(({ found }) => found);
  const waiting = [...new Backlog(keys).load(states, groups, 0).entries].filter((entry) => entry.isWaiting);
  const jobs = new Map(
    waiting
      .toSorted(byStartOrder)
      .map((job, position) => [job.id, { job, priority: job.priority, position, round: 0 }]),
  );

  const lastByGroup = new Map<string, Turn>();
  for (const { groupPrefix, id } of members.toSorted(byTurn)) {
    const [job, last] = [jobs.get(id), lastByGroup.get(groupPrefix)];
    if (job !== undefined && last !== undefined) {
      job.priority = Math.min(job.priority, last.priority);
      job.position = last.position;
      job.round = last.round + 1;
    }
    lastByGroup.set(groupPrefix, job ?? last ?? UNLISTED);
  }

  const ordered = [...jobs.values()].toSorted(
    (one, other) => other.priority - one.priority || one.round - other.round || one.position - other.position,
  );
  return { jobs: ordered, lastByGroup };
}

/** Returns the prefixes of the keys that decide whether and when a job starts, apart from its group and priority. */
export function markerPrefixesOf(keys: QueueKeys): readonly [string, string, string, string] {
  return [keys.of('claims', ''), keys.of('delays', ''), keys.behind(''), keys.marker('postponed', '')];
}

/** Reads and orders all jobs that wait at a revision. */
export async function allWaitingOf(
  store: BasicStore,
  keys: QueueKeys,
  revision: number,
  call: CallOptions,
): Promise<readonly WaitingJob[]> {
  const prefixes = [keys.orders, keys.of('jobs', ''), ...markerPrefixesOf(keys), keys.priorities];
  const [groups, ...others] = await Promise.all([
    store.kv.range({ prefix: keys.groups, revision, ...call }),
    ...prefixes.map((prefix) => store.kv.range({ prefix, revision, keysOnly: true, ...call })),
  ]);

  const states = others.flatMap(({ keyValues }) => keyValues.map(stateOf));
  const members = groups.keyValues.flatMap((found) => {
    const groupPrefix = keys.groupPrefixIn(decodeUtf8(found.key));
    return groupPrefix === undefined ? [] : memberOf(groupPrefix, found);
  });
  return orderWaiting(keys, states, members).jobs;
}
