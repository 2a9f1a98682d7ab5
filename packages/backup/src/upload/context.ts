/** The things that the parts of the uploader share. */

import type { CheckRecord, Replica } from '@quorate/core';
import type { Calendar, Clock, EventLoop, Network, Platform, Tracer } from '@quorate/io';
import type { Entry, MemberId } from '@quorate/raft';
import type { DirectoryIds } from '@quorate/wal';
import type { Moment } from '../common/moment.js';
import type { Archive } from '../format/archive.js';
import type { SealedFile } from '../format/envelope.js';
import { type EndNote, longestKeepMs } from '../format/notes.js';
import type { TimelineRecord } from '../format/records.js';
import type { Attempts, Tasks } from './attempts.js';
import type { UploadBacklog } from './backlog.js';
import type { LastSeen } from './last-seen.js';
import type { UploadLimits } from './limits.js';
import type { Report, UploadCounts } from './progress.js';

export interface UploadSeams {
  readonly archive: Archive;
  readonly lastSeen?: Pick<LastSeen, 'seen' | 'write'>;
  readonly clock: Clock;
  readonly calendar: Calendar;
  readonly loop: EventLoop;
  readonly network: Pick<Network, 'send'>;
  readonly platform: Platform;
  readonly trace: Tracer;
}

/** The member's start. */
export interface MemberStart {
  /** The applied index, which is where a copy of the data directory has most likely left the timeline. */
  readonly index: number;
  readonly timeline: string | undefined;
  /** The date at which the member found no trace of the cluster's timeline in the prefix. */
  missedMs?: number | undefined;
  /** True once the member has found the timeline shorter than a leader had left it. */
  wasShort?: boolean;
}

/** The context of a member. */
export interface MemberContext extends UploadSeams {
  readonly replica: Replica;
  readonly ids: DirectoryIds;
  /** Names the bucket and the prefix. */
  readonly destination: string;
  readonly limits: UploadLimits;
  readonly backlog: UploadBacklog;
  /** The other members' settings of `keepMs`, as far as they have sent them. */
  readonly keeps: Map<MemberId, number | undefined>;
  readonly counts: UploadCounts;
  readonly start: MemberStart;
  /** Proposes an entry. The proposal is dropped unless the member leads. */
  propose(data: Uint8Array): void;
  /** Reports that the uploader's state may have changed. */
  changed(): void;
}

/**
 * Returns the longest `keepMs` of all members, so that a member with a shorter one deletes nothing when it happens to lead. The notes of
 * earlier leaders stand in for a member that has not been heard.
 */
export function longestKeepOf({ limits, replica, keeps }: MemberContext, notes: readonly EndNote[]): number {
  return Math.max(limits.keepMs, ...replica.peers.map(({ id }) => keeps.get(id) ?? longestKeepMs(notes)));
}

export interface OwnLeadership {
  readonly term: number;
  /** An index of this term. Earlier leaders have uploaded only entries before it [U1]. */
  readonly firstIndex: number;
  /** The random ids in the names of this leadership's files. The first is the usual one. */
  readonly writers: [string, ...string[]];
  /** True once the member is about to stop, or is deposed. */
  isHurried: boolean;
  /** The last entry of this leadership, once it is over. */
  last: Moment | undefined;
  /** The latest check that has found members to differ. A repair or the next check takes it out of the member directory. */
  difference?: CheckRecord;
}

/** The context of one leadership. */
export interface LeaderContext extends MemberContext {
  readonly attempts: Attempts;
  readonly tasks: Tasks;
  readonly leadership: OwnLeadership;
  readonly report: Report;
  /** Asks for a bucket check before its time. */
  checkSoon(): void;
  /** Reports that a copy of the cluster has written to the timeline, which ends all jobs. */
  foundCopy(timeline: TimelineRecord): void;
  /** Puts a file, and repeats that until it succeeds. */
  put(file: SealedFile): Promise<void>;
  /** Notes the verdicts of checks among entries that are about to be uploaded. */
  noteVerdicts(timeline: string, entries: readonly Entry[]): Promise<void>;
}
