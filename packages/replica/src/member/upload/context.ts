/** The things that the parts of the uploader share. */

import type { Archive, SealedFile } from '@quorate/archive';
import type { Entry } from '@quorate/raft';
import type { Replica } from '../../core/replica.js';
import type { Calendar, Clock, EventLoop, Network, Platform, Tracer } from '../../seams/index.js';
import type { DirectoryIds } from '../../wal/format/snapshot-header.js';
import type { Attempts } from './attempts.js';
import type { Backlog } from './backlog.js';
import type { Keeps } from './keeps.js';
import type { UploadLimits } from './limits.js';
import type { PlaceNote } from './place-note.js';

export interface UploadSeams {
  readonly archive: Archive;
  readonly placeNote?: Pick<PlaceNote, 'seen' | 'write'>;
  readonly clock: Clock;
  readonly calendar: Calendar;
  readonly loop: EventLoop;
  readonly network: Pick<Network, 'send'>;
  readonly platform: Platform;
  readonly trace: Tracer;
}

/** Counts since the member's start. */
export interface UploadCounts {
  uploads: number;
  uploadedBytes: number;
  errors: number;
  gaps: number;
}

/** The member's start. */
export interface Start {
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
  readonly backlog: Backlog;
  readonly keeps: Keeps;
  readonly counts: UploadCounts;
  readonly start: Start;
  /** Proposes an entry. The proposal is dropped unless the member leads. */
  propose(data: Uint8Array): void;
  /** Reports that the uploader's state may have changed. */
  changed(): void;
}

/** The context of one leadership. */
export interface LeaderContext extends MemberContext {
  readonly attempts: Attempts;
  /** Puts a file, and repeats that until it succeeds. */
  put(file: SealedFile): Promise<void>;
  /** Notes the verdicts of checks among entries that are about to be uploaded. */
  noteVerdicts(timeline: string, entries: readonly Entry[]): Promise<void>;
}
