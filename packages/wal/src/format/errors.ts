/** Errors for a data directory that cannot be used. Nothing is changed on disk; the repair is left to the operator. */

/**
 * The reason why a data directory cannot be used:
 * - `corrupt`: durable bytes have changed, or contradict each other.
 * - `version`: a file has a format that this program does not read.
 * - `foreign`: a file belongs to another cluster or member.
 * - `gap`: entries between the snapshot and the start of the log are missing.
 * - `missing`: a segment or a snapshot that the log needs is missing.
 */
export type WalErrorCode = 'corrupt' | 'version' | 'foreign' | 'gap' | 'missing';

/** An error that prevents startup. `file` is a path in the data directory, and `offset` is in bytes. */
export class WalError extends Error {
  readonly code: WalErrorCode;
  readonly file: string;
  readonly offset: number;
  constructor(code: WalErrorCode, file: string, offset: number, detail: string) {
    super(`${file} at byte ${offset}: ${detail}`);
    this.name = 'WalError';
    this.code = code;
    this.file = file;
    this.offset = offset;
  }
}
