/** The checks of a member's own files, and its repairs. Times are in milliseconds since 1970. */
export interface FileMetrics {
  /** Number of times that the member has set its files aside and returned as a learner. The count survives restarts. */
  readonly repairs: number;
  /** Time of the last such repair, or 0. */
  readonly repairedAtMs: number;
  /** Number of times that the member has read all its files since its start. */
  readonly checks: number;
  /** Time of the last check, or of the start, which reads all files too. */
  readonly checkedAtMs: number;
  /** Number of damaged files that the checks have found. */
  readonly damagedTotal: number;
  /** 1 while a damaged file is not replaced yet, otherwise 0. */
  readonly damaged: number;
  /**
   * 1 while the data directory holds a file such as `former-state.db`, with a state that the leader's snapshot has
   * contradicted. Otherwise 0.
   */
  readonly formerState: number;
}

/** A file that the running member has found damaged, removed or replaced. */
export interface FileDamage {
  /** The file's path within the data directory. */
  readonly file: string;
  readonly reason: string;
  /** Time at which the damage was found, in milliseconds since 1970. */
  readonly timeMs: number;
  /** Whether the member has written its data to new files. Until then, only its memory has all data. */
  readonly isReplaced: boolean;
}
