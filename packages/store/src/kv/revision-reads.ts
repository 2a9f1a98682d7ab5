/**
 * A series of reads at one revision: the pages of a scan, or the reads of a transaction. The first is linearizable. The
 * member that has served it has the revision, and the permissions of that moment, so the later reads need no quorum
 * there (docs/internals/decisions/fewest-round-trips.md).
 */
import type { MessageInit, RangeRequest } from '@quorate/proto';
import type { Backend, RangeResult } from '../backend/backend.js';
import type { Bounds } from '../common/bounds.js';
import { StoreError } from '../common/errors.js';

/** Maximum number of ranges in one request. This is etcd's default limit on the operations of a transaction. */
export const REQUEST_RANGES_MAX = 128;
/**
 * Milliseconds after which a read asks for a quorum again. A member that is cut off would otherwise never learn of a
 * revoked permission.
 */
const QUORUM_READ_INTERVAL_MS = 1_000;

export type RangeData = Omit<RangeResult, 'revision'>;
type Send<Result> = (revision: number, isSerializable: boolean) => Promise<Result>;

export class RevisionReads {
  /**
   * The revision of all reads. 0 lets the first read take the newest, and no other may begin before that read has
   * ended.
   */
  revision: number;
  readonly #backend: Backend;
  readonly #isSerializable: boolean;
  /** The member that served the last linearizable read, and the time at which that read began. */
  #lastQuorumRead: { readonly source: unknown; readonly atMs: number } | undefined;

  /** With `isSerializable`, not even the first read asks for a quorum. */
  constructor(backend: Backend, revision: number = 0, isSerializable: boolean = false) {
    this.#backend = backend;
    this.revision = revision;
    this.#isSerializable = isSerializable;
  }

  async read<Result extends { readonly revision: number }>(send: Send<Result>): Promise<Result> {
    const [confirmed, atMs] = [this.#lastQuorumRead, this.#backend.clock.nowMs()];
    if (confirmed?.source !== undefined && atMs < confirmed.atMs + QUORUM_READ_INTERVAL_MS) {
      const local = await send(this.revision, true).catch(ignoreLagError);
      // After a failover, the response comes from a member that may have missed the revocation of a permission.
      if (local !== undefined && this.#backend.readSource?.() === confirmed.source) return local;
    }
    const source = this.#backend.readSource?.();
    const result = await send(this.revision, this.#isSerializable);
    this.revision ||= result.revision;
    const isConfirmed = !this.#isSerializable && this.#backend.readSource?.() === source;
    this.#lastQuorumRead = isConfirmed ? { source, atMs } : undefined;
    return result;
  }

  /** Reads any number of ranges with few requests. */
  async ranges(ranges: readonly MessageInit<RangeRequest>[], remaining: () => Bounds): Promise<readonly RangeData[]> {
    const found: RangeData[] = [];
    for (let from = 0; from < ranges.length; from += REQUEST_RANGES_MAX) {
      const some = ranges.slice(from, from + REQUEST_RANGES_MAX);
      const { results } = await this.read((revision, serializable) =>
        this.#backend.txn(
          { success: some.map((range) => ({ requestRange: { revision, serializable, ...range } })) },
          remaining(),
        ),
      );
      for (const result of results) if (result.kind === 'range') found.push(result);
    }
    return found;
  }
}

/**
 * A member that lags may lack the revision, or a permission that was just granted. A linearizable read makes it catch
 * up.
 */
function ignoreLagError(error: unknown): undefined {
  if (!(error instanceof StoreError) || (error.code !== 'future-revision' && error.kind !== 'denied')) throw error;
}
