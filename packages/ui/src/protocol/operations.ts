/**
 * The contents of the pages Backups, Checks and Slow requests. Times are in milliseconds since 1970, by a member's
 * clock.
 */

/** One member's view of the continuous backup. Its counters begin at the member's start. */
export interface BackupView {
  readonly url: string;
  readonly isInBucket?: true | undefined;
  readonly state: 'starting' | 'ok' | 'waiting' | 'failing' | 'refused';
  readonly timeline?: string | undefined;
  /** Age of the oldest write that is not uploaded, or 0 if there is none. */
  readonly pendingMs: number;
  readonly lastUploadMs?: number | undefined;
  readonly lastFullMs?: number | undefined;
  /** The earliest time that can be restored. */
  readonly earliestMs?: number | undefined;
  /** Time of the last successful test restore (`quorate backup verify`). */
  readonly verifiedMs?: number | undefined;
  readonly uploadedBytes: number;
  readonly errors: number;
  readonly gaps: number;
}

export type CheckResult = 'equal' | 'different' | 'not-checked';

/** The latest comparison of the members' data. */
export interface CheckView {
  readonly result: CheckResult;
  readonly revision: number;
  readonly dateMs: number;
  /** Time of the latest comparison that found all members equal. */
  readonly equalDateMs: number | undefined;
  /** The members at the time of the comparison. A repair gives a member a new id. */
  readonly members: readonly {
    readonly id: string;
    readonly name: string;
    readonly result: CheckResult;
    readonly hash: string | undefined;
  }[];
}

/** A member's checks of its own files, and its repairs. */
export interface FilesView {
  readonly checkedAtMs: number;
  /** Number of damaged files that are not replaced yet. */
  readonly damaged: number;
  readonly repairs: number;
  /** Time of the last repair, or 0. */
  readonly repairedAtMs: number;
}

export type Phase = 'wait' | 'disk' | 'replication' | 'apply' | 'response';

export interface SlowRequestView {
  /** An id that is stable for as long as the request is listed. */
  readonly id: string;
  readonly memberId: string;
  readonly agoMs: number;
  readonly method: string;
  readonly protocol: string;
  /** The start of the request's first key. */
  readonly key: string | undefined;
  /** Whether the key may be longer. */
  readonly isKeyCut: boolean;
  readonly user: string | undefined;
  readonly address: string;
  readonly outcome: string;
  readonly milliseconds: number;
  /** Milliseconds of each phase. */
  readonly phases: Readonly<Record<Phase, number>>;
  readonly longestPhase: Phase;
  readonly requestBytes: number;
  readonly responseBytes: number;
}
