/**
 * The two errors of this package. A BucketError may be transient, so callers retry. An ArchiveError lasts until an
 * operator acts.
 */
import { describeMoment, type Moment } from './moment.js';

export type BucketErrorKind =
  /** No response, or a fault of the server or the disk. A put or a deletion may have happened all the same. */
  | 'unavailable'
  /** Wrong credentials, missing permissions, or a locked file. */
  | 'denied'
  /** The bucket or the directory does not exist. */
  | 'no-bucket'
  /** A file of that name exists, with other bytes. S3 never reports this. */
  | 'exists'
  /** The service has listed names out of order, after the caller had got later ones. */
  | 'unsorted'
  /** The file is larger than the caller allows. */
  | 'too-large';

/** A request to a bucket has failed. The message never contains a secret. */
export class BucketError extends Error {
  override readonly name = 'BucketError';
  readonly kind: BucketErrorKind;
  /** True if the service itself has reported a transient error, which shows that its address is right. */
  readonly isFromService: boolean;

  constructor(kind: BucketErrorKind, message: string, isFromService = false) {
    super(message);
    this.isFromService = isFromService;
    this.kind = kind;
  }
}

export type ArchiveErrorKind =
  /** A URL, key or credential is malformed. */
  | 'invalid-setting'
  | 'missing'
  | 'damaged'
  /** The file is intact but does not belong here: it is renamed, or of another cluster. */
  | 'foreign'
  /** The file is not encrypted, although a key is set. */
  | 'plain'
  /** The bucket refuses to hand out the file, as when it is archived. */
  | 'denied'
  | 'wrong-key'
  /** A later release wrote the file. */
  | 'unsupported'
  /** Two clusters have written different entries at the same log index of one timeline. */
  | 'fork'
  /** The bucket holds several timelines that could be restored, and the operator must choose. */
  | 'ambiguous'
  /** The prefix holds nothing to restore. */
  | 'empty'
  /**
   * The backup does not reach the requested time or revision, or lacks the requested timeline, writer or full backup.
   */
  | 'out-of-range';

export interface ArchiveErrorDetails {
  readonly file?: string | undefined;
  readonly lastGood?: Moment | undefined;
  readonly choices?: readonly string[] | undefined;
}

/**
 * A permanent error: a backup file is missing or unusable, the backup cannot serve the request, or a setting is
 * invalid.
 */
export class ArchiveError extends Error {
  override readonly name = 'ArchiveError';
  readonly kind: ArchiveErrorKind;
  /** The file at fault, relative to the prefix. */
  readonly file: string | undefined;
  /** The latest moment before the fault that can be restored. */
  readonly lastGood: Moment | undefined;
  /**
   * The candidates involved: writer ids for `fork`, timeline ids for `ambiguous`, and names of full backups for
   * `damaged`.
   */
  readonly choices: readonly string[];
  readonly #problem: string;

  constructor(kind: ArchiveErrorKind, problem: string, { file, lastGood, choices = [] }: ArchiveErrorDetails = {}) {
    super(lastGood === undefined ? problem : `${problem}; the last good moment is ${describeMoment(lastGood)}`);
    this.kind = kind;
    this.file = file;
    this.lastGood = lastGood;
    this.choices = choices;
    this.#problem = problem;
  }

  /** Returns a copy of the error whose message names the last restorable moment, or says that there is none. */
  withLastGood(lastGood: Moment | undefined): ArchiveError {
    const problem = lastGood === undefined ? `${this.#problem}; no earlier moment can be restored` : this.#problem;
    return new ArchiveError(this.kind, problem, { file: this.file, choices: this.choices, lastGood });
  }
}

/** Builds an error about one file. `problem` continues a sentence that starts with the file's name. */
export function fileError(kind: ArchiveErrorKind, file: string, problem: string): ArchiveError {
  return new ArchiveError(kind, `${file} ${problem}`, { file });
}

export function damagedFileError(file: string, problem: string): ArchiveError {
  return fileError('damaged', file, `is damaged: ${problem}`);
}

/** Returns an error that concerns one file, such as damage or denied access, and rethrows any other. */
export function toFileError(error: unknown): ArchiveError {
  if (error instanceof ArchiveError) return error;
  if (error instanceof BucketError && error.kind === 'denied') return new ArchiveError('denied', error.message);
  throw error;
}

/**
 * Returns an ArchiveError instead of throwing it, because a retry would not help. Other errors, such as the bucket's,
 * are thrown.
 */
export async function catchArchiveError<Result>(reader: Promise<Result>): Promise<Result | ArchiveError> {
  try {
    return await reader;
  } catch (error) {
    if (error instanceof ArchiveError) return error;
    throw error;
  }
}
