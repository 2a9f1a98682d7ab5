/** The interface to the storage that holds a backup. Names are relative to the prefix, and use `/` on every system. */

export interface ListedFile {
  readonly name: string;
  readonly bytes: number;
}

/** The most files in one page of a listing, as in S3. */
export const PAGE_FILES_MAX = 1000;

/**
 * Each method rejects with a BucketError, or with the signal's reason. Only a RetryingBucket makes more than one
 * attempt.
 */
export interface Bucket {
  /** The bucket's URL, for messages. It contains no secret. */
  readonly url: string;
  /** Stores a whole file durably, or nothing. A retry must send the same bytes. */
  put(name: string, bytes: Uint8Array, signal?: AbortSignal): Promise<void>;
  /** Returns undefined if the file does not exist. Rejects a file of more than `bytesMax` bytes without reading it. */
  get(name: string, bytesMax: number, signal?: AbortSignal): Promise<Uint8Array | undefined>;
  /** Whether the file exists. It is not read. */
  has(name: string, signal?: AbortSignal): Promise<boolean>;
  /**
   * Lists the files below `folder` whose names sort after `after`, in pages and in order. `folder` is empty or ends
   * with `/`.
   */
  list(folder: string, after: string, signal?: AbortSignal): AsyncIterable<readonly ListedFile[]>;
  /** Succeeds also if the file does not exist. */
  delete(name: string, signal?: AbortSignal): Promise<void>;
  /**
   * These two read and raise a counter that distinguishes a backup directory from older copies mounted at its path. S3
   * has none.
   */
  generation?(signal?: AbortSignal): Promise<number | undefined>;
  raiseGeneration?(signal?: AbortSignal): Promise<number | undefined>;
}
