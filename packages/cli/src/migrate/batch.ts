/**
 * Groups changes into transactions that have no duplicate keys and fit etcd's default operation and size limits.
 *
 * All changes in a transaction get the same revision. This matters for locks and elections: the key with the lowest
 * revision wins, so a tie would produce two winners. Lock and election keys always have leases. Two leased keys
 * therefore share a transaction only if they had the same revision in the source.
 */
import { type Operation, StoreError } from '@quorate/client';
import { printable, TransactionPacker } from '@quorate/server/common';
import { MigrationFailure } from './failure.js';
import type { MigrationTarget } from './target.js';

/**
 * Maximum number of operations in a batch. This stays below etcd's default limit of 128 per transaction, because each
 * transaction also writes the migration's progress marker (target.ts).
 */
const OPERATIONS_MAX = 120;
/**
 * Maximum size of a batch, below etcd's default limit of 1.5 MiB. A change that exceeds this size gets its own
 * transaction.
 */
const BYTES_MAX = 1024 * 1024;
/** Bytes reserved in each request for the progress marker and its condition. */
const MARKER_BYTES_MAX = 1024;
const REQUEST_BYTES_MAX = 1.5 * 1024 * 1024;

export interface CopiedChange {
  readonly key: Buffer;
  readonly operation: Operation;
  readonly bytes: number;
  /** The revision of this change in the source cluster. */
  readonly revision: number;
  /**
   * Whether the order of this change relative to other revisions must be preserved. True for puts of leased keys. Two
   * such changes share a batch only if they have the same source revision.
   */
  readonly isOrdered: boolean;
}

export class CopyBatch {
  readonly #target: MigrationTarget;
  readonly #keys = new Set<string>();
  readonly #packer = new TransactionPacker<CopiedChange>({
    writesMax: OPERATIONS_MAX,
    bytesMax: BYTES_MAX,
    bytesOf: ({ bytes }) => bytes,
    putOf: ({ key, operation: { requestPut } }) => requestPut?.value && { key, value: requestPut.value },
  });
  /** Source revision of the last change. */
  #lastRevision = 0;
  /** Whether the batch contains a change with `isOrdered` set. */
  #isOrdered = false;
  /** After this batch is applied, the target has every change up to this source revision. */
  #revision: number;

  constructor(target: MigrationTarget) {
    this.#target = target;
    this.#revision = target.revision;
  }

  get isEmpty(): boolean {
    return this.#packer.writes.length === 0;
  }

  /** Adds a change to the batch. If the change does not fit, first applies the current batch and starts a new one. */
  async add(change: CopiedChange): Promise<void> {
    const { key, operation, bytes, revision, isOrdered } = change;
    const name = key.toString('latin1');
    const needsOwnRevision = (isOrdered || this.#isOrdered) && revision !== this.#lastRevision;
    const needsOwnRequest = operation.requestPut !== undefined && bytes > REQUEST_BYTES_MAX - MARKER_BYTES_MAX;
    if (!this.isEmpty && (needsOwnRequest || !this.#packer.fits(change) || needsOwnRevision || this.#keys.has(name))) {
      await this.flush();
    }

    if (needsOwnRequest && operation.requestPut !== undefined) {
      await this.#target.applyLargePut(operation.requestPut).catch((error: unknown) => {
        throw isTooLarge(error) ? tooLargeError(key, bytes, error) : error;
      });
      return;
    }

    this.#keys.add(name);
    this.#packer.add(change);
    this.#lastRevision = revision;
    this.#isOrdered ||= isOrdered;
  }

  /** Marks a source revision as complete. Call this once all changes of `revision` have been added. */
  complete(revision: number): void {
    this.#revision = Math.max(this.#revision, revision);
  }

  async flush(): Promise<void> {
    if (this.isEmpty && this.#revision === this.#target.revision) return;
    const operations = this.#packer.writes.map(({ operation }) => operation);
    await this.#target.apply(operations, this.#revision);
    this.#packer.take();
    this.#keys.clear();
    this.#isOrdered = false;
  }
}

/** Whether the target refused a request for its size, under either etcd's limit or gRPC's larger one. */
function isTooLarge(error: unknown): boolean {
  return error instanceof StoreError && error.code === 'request-too-large';
}

function tooLargeError(key: Buffer, bytes: number, cause: unknown): MigrationFailure {
  return new MigrationFailure(
    `the key ${printable(key.toString())} and its value total ${bytes} bytes, which exceeds the target's request size limit ` +
      `(at most ${REQUEST_BYTES_MAX} in Quorate): shrink or delete it at the source, and run the migration again`,
    { cause },
  );
}
