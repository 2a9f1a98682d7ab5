/**
 * The calls of the Keys and History pages. Every list, count and cursor has only the keys that the caller may read.
 *
 * A call does a bounded amount of work. If it has not reached the end, it returns `next`, which the next call passes as
 * `from` or `through`.
 */
import type { BytesArgument, JsonBytes } from './common.js';

/** The revisions that can be read. */
export interface ReadableRevisions {
  readonly oldest: number;
  readonly latest: number;
}

/** A value's metadata, and its first bytes. */
export interface ValueSummary {
  readonly bytes: number;
  readonly modRevision: number;
  readonly preview: JsonBytes;
  /** Whether the key has a lease or a TTL, and whether that still exists. */
  readonly lease?: 'alive' | 'gone' | undefined;
}

export interface KeyRow extends ValueSummary {
  readonly key: JsonBytes;
  /** Wall-clock time of the last change, if the member knows it. */
  readonly dateMs?: number | undefined;
}

export interface FolderRow {
  readonly prefix: JsonBytes;
  /** Number of keys in the folder. Missing at a past revision. */
  readonly keys?: number | undefined;
}

export interface Size {
  readonly keys: number;
  /** Bytes of keys and values. */
  readonly bytes: number;
}

export interface SearchHit extends KeyRow {
  /** Offsets of the first match in the key's bytes. */
  readonly inKey?: { readonly start: number; readonly end: number } | undefined;
  /** The first match in the value, between the bytes around it. */
  readonly inValue?: readonly [before: JsonBytes, match: JsonBytes, after: JsonBytes] | undefined;
  /** Whether the value goes on after `inValue`. */
  readonly isEndCut?: true | undefined;
}

/** The author and time of a change. A field is missing if the member does not know. */
export interface Authorship {
  readonly user?: JsonBytes | undefined;
  readonly dateMs?: number | undefined;
}

export interface KeyDetails extends Authorship {
  /** Missing if `modRevision` is the request's `knownRevision`. */
  readonly value?: JsonBytes | undefined;
  readonly bytes: number;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  /** `id` is hexadecimal. `leftMs` is missing once the lease has ended. */
  readonly lease?: { readonly id: string; readonly isTtl: boolean; readonly leftMs?: number | undefined } | undefined;
}

export type ChangeKind = 'created' | 'changed' | 'deleted';

export interface Change extends Authorship {
  readonly revision: number;
  /** Number of changed keys, of which `keys` has the first few. */
  readonly count: number;
  /** Number of deletions among them. */
  readonly deleted: number;
  /** The kind that all these changes share, or `changed` if they differ. */
  readonly change: ChangeKind;
  readonly keys: readonly { readonly key: JsonBytes; readonly change: ChangeKind; readonly bytes: number }[];
}

/** A key at two revisions. A side is missing if the key did not exist. */
export interface Difference {
  readonly key: JsonBytes;
  readonly before?: ValueSummary | undefined;
  readonly after?: ValueSummary | undefined;
}

/** Either all keys below a prefix, or a list of keys. */
export type Scope = { readonly prefix: BytesArgument } | { readonly keys: readonly BytesArgument[] };

export type RestoreRequest = Scope & {
  /** The revision to restore. */
  readonly revision: number;
  /**
   * Whether a key that had a lease, and has none now, comes back without a lease. Default: such a key is left as it is.
   */
  readonly dropsLeases?: boolean | undefined;
};

/** A number of keys, of which `keys` has the first few. */
export interface FirstKeys {
  readonly count: number;
  readonly keys: readonly JsonBytes[];
}

export interface RestorePreview extends ReadableRevisions {
  /** The keys that stay, because they were written after `seenRevision`. No other field includes them. */
  readonly newer?: FirstKeys | undefined;
  /** Whether the replaced values may not fit into the history. */
  readonly isFinal: boolean;
  /** The first differences, from the latest revision to the restored one, without the skipped keys. */
  readonly differences: readonly Difference[];
  readonly counts: Readonly<Record<ChangeKind, number>>;
  /** Number of keys that had a lease, and have none now. They are in `counts` only with `dropsLeases`. */
  readonly leaseGone: number;
  /**
   * Number of keys that the restore skips, because they have a lease now or are a recipe's records. No other field
   * includes them.
   */
  readonly leftAlone: number;
  /** The keys of `leftAlone`, and without `dropsLeases` those of `leaseGone`. */
  readonly skippedKeys?: FirstKeys | undefined;
  /** Number of transactions that the restore takes. */
  readonly steps: number;
  /** True if the counting stopped early, so that all figures are lower bounds. */
  readonly isMore: boolean;
}

interface Paged {
  readonly from?: BytesArgument | undefined;
  readonly limit?: number | undefined;
}

interface AtRevision {
  /** Default: the latest. */
  readonly revision?: number | undefined;
}

interface Undoable {
  /** The preview's figure, if the user was promised an undo. Nothing is deleted if the history has less room. */
  readonly historyBytes?: number | undefined;
}

export interface ListPage extends ReadableRevisions {
  readonly next?: JsonBytes | undefined;
}

export type KeysCalls = {
  'keys/children': {
    request: Paged & AtRevision & { readonly prefix: BytesArgument; readonly separators: readonly BytesArgument[] };
    /** `keys` counts all keys below the prefix, at the latest revision only. */
    response: ListPage & { readonly children: readonly (FolderRow | KeyRow)[]; readonly keys?: number | undefined };
  };
  /** The prefixes are those of one folder, in its order. The sizes of successive calls add up. */
  'keys/sizes': {
    request: AtRevision & { readonly prefixes: readonly BytesArgument[]; readonly from?: BytesArgument | undefined };
    response: ListPage & { readonly sizes: readonly Size[] };
  };
  'keys/search': {
    request: Paged &
      AtRevision & { readonly prefix: BytesArgument; readonly text: string; readonly in: 'keys' | 'values' | 'both' };
    response: ListPage & {
      readonly hits: readonly SearchHit[];
      readonly searched: number;
      readonly keys?: number | undefined;
    };
  };
  'keys/get': {
    request: AtRevision & { readonly key: BytesArgument; readonly knownRevision?: number | undefined };
    response: ReadableRevisions & { readonly found?: KeyDetails | undefined };
  };
  /** `ifRevision` is the key's `modRevision`, or 0 for a new key. An existing key keeps its lease or TTL. */
  'keys/put': {
    request: {
      readonly key: BytesArgument;
      readonly value: BytesArgument;
      readonly ifRevision: number;
      /** Refuses a key that was written after this revision, even if it has been deleted again. */
      readonly seenRevision?: number | undefined;
    };
    response: { readonly revision: number };
  };
  /** Measures a deletion. `keys`, `skipped` and `historyBytes` of successive calls add up. */
  'keys/delete-preview': {
    request: Scope & { readonly from?: BytesArgument | undefined };
    response: ListPage & {
      readonly keys: number;
      /** Number of keys that a restore would skip. */
      readonly skipped: number;
      /** Upper bound on the bytes that the deletion adds to the history. */
      readonly historyBytes: number;
      /** Bytes that the history can take without a compaction. Missing if there is no limit. */
      readonly roomBytes?: number | undefined;
    };
  };
  /** Deletes all of the keys or none. */
  'keys/delete': {
    request: Undoable & { readonly keys: readonly { readonly key: BytesArgument; readonly ifRevision: number }[] };
    response: { readonly revision: number; readonly deleted: number };
  };
  /** Deletes nothing if a key below the prefix was written after `seenRevision`. */
  'keys/delete-prefix': {
    request: Undoable & { readonly prefix: BytesArgument; readonly seenRevision: number };
    response: { readonly revision: number; readonly deleted: number };
  };
  /** Lists revisions, newest first. */
  'keys/changes': {
    request: ({ readonly prefix: BytesArgument } | { readonly key: BytesArgument }) & {
      readonly through?: number | undefined;
      /** Ends the list after this revision. */
      readonly after?: number | undefined;
      readonly limit?: number | undefined;
    };
    response: ReadableRevisions & { readonly changes: readonly Change[]; readonly next?: number | undefined };
  };
  /** Finds the wall-clock time of a revision, or the revision of a wall-clock time. */
  'keys/moment': {
    request: AtRevision & { readonly dateMs?: number | undefined };
    response: ReadableRevisions & { readonly revision: number; readonly dateMs?: number | undefined };
  };
  'keys/compare': {
    request: Scope & Paged & { readonly before: number; readonly after: number };
    response: ListPage & { readonly differences: readonly Difference[] };
  };
  /** With `seenRevision`, the preview undoes only the changes up to that revision. */
  'keys/restore-preview': {
    request: RestoreRequest & { readonly seenRevision?: number | undefined };
    response: RestorePreview;
  };
  /**
   * Makes one transaction. A key that was written after `seenRevision`, the preview's `latest`, is a conflict whose
   * details are FirstKeys, unless the key already has the value to restore. With `keepsNewer`, such a key stays.
   */
  'keys/restore': {
    request: RestoreRequest & {
      readonly seenRevision: number;
      readonly keepsNewer?: boolean | undefined;
      /** Whether `newer` includes the keys that the preview had no need to change. Only the last step then has it. */
      readonly namesAllNewer?: boolean | undefined;
      readonly from?: BytesArgument | undefined;
    };
    response: {
      readonly revision: number;
      readonly restored: number;
      readonly skipped: number;
      readonly skippedKeys?: FirstKeys | undefined;
      /** Number of keys that already had the value to restore, if there are any. */
      readonly alreadyRestored?: number | undefined;
      readonly newer?: FirstKeys | undefined;
      readonly next?: JsonBytes | undefined;
    };
  };
};
