/**
 * Writes to the target cluster of a migration. Each transaction also updates a progress marker, and succeeds only if
 * nothing else has changed the marker since the previous transaction. This keeps a retried or delayed transaction from
 * being applied twice or out of order, and keeps two migrations from interleaving. The marker also tells the next run
 * where to continue.
 */

import { randomUUID } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import type { ClientStore } from '@quorate/client';
import { type KeyValue, type Operation, op, when } from '@quorate/client';
import { isGrpcError } from '@quorate/client/errors';
import { type MessageInit, type PutRequest, SERVICES } from '@quorate/proto';
import { REFUSALS } from '@quorate/proto/refusals';
import { MigrationFailure } from './failure.js';

/** Key of the progress marker, which exists only during the migration. The source must not have a key of this name. */
export const PROGRESS_MARKER_KEY = 'quorate/migration-in-progress';

const ATTEMPTS_MAX = 60;
const ATTEMPT_PAUSE_MS = 500;

/** The progress marker's contents. It records that the target has all of the source's changes up to `revision`. */
export interface ProgressMarker {
  readonly sourceClusterId: string;
  readonly revision: number;
}

export class MigrationTarget {
  readonly store: ClientStore;
  readonly sourceClusterId: string;
  /**
   * Whether the target already had keys when this run started. The keys may be the target's own data or copies from an
   * earlier run. In both cases they must be compared with the source.
   */
  readonly hadKeys: boolean;
  #revision: number;
  #markerRevision: number;
  readonly #runId: string = randomUUID();
  #txnCount = 0;

  private constructor(store: ClientStore, marker: ProgressMarker, markerRevision: number, hadKeys: boolean) {
    this.store = store;
    this.sourceClusterId = marker.sourceClusterId;
    this.hadKeys = hadKeys;
    this.#revision = marker.revision;
    this.#markerRevision = markerRevision;
  }

  /**
   * Opens the target cluster. If the target already has its own keys, calls `mayReplace`, which can throw to abort the
   * migration.
   */
  static async open(
    store: ClientStore,
    sourceCluster: bigint,
    mayReplace: (keys: number) => Promise<void>,
    onAccepted?: () => Promise<void>,
  ): Promise<MigrationTarget> {
    const sourceClusterId = String(sourceCluster);
    const found = await withRetries(() => store.kv.get(PROGRESS_MARKER_KEY));
    if (found !== undefined) {
      const marker = JSON.parse(found.value.toString()) as ProgressMarker;
      if (marker.sourceClusterId !== sourceClusterId) {
        throw new MigrationFailure(
          `the target has an unfinished migration from another cluster (${marker.sourceClusterId}); ` +
            `delete its key ${PROGRESS_MARKER_KEY} to abandon that migration`,
        );
      }
      await onAccepted?.();
      return new MigrationTarget(store, marker, found.modRevision, true);
    }

    const { count } = await withRetries(() => store.kv.range({ countOnly: true }));
    if (count > 0) await mayReplace(count);
    await onAccepted?.();

    const marker = { sourceClusterId, revision: 0 };
    const { created, revision } = await store.kv.create(PROGRESS_MARKER_KEY, JSON.stringify(marker));
    if (!created) throw new MigrationFailure('another migration to this target has already started');
    return new MigrationTarget(store, marker, revision, count > 0);
  }

  /** Source revision up to which all changes have been copied. */
  get revision(): number {
    return this.#revision;
  }

  /**
   * Applies up to 120 operations on distinct keys in one transaction. The same transaction updates the progress marker,
   * to record that the source has been copied up to `revision`.
   */
  async apply(operations: readonly Operation[], revision: number): Promise<void> {
    // Give each transaction a different progress marker. A retry can then tell whether the stored marker comes from its
    // own earlier attempt or from another writer.
    this.#txnCount += 1;
    const text = JSON.stringify({
      sourceClusterId: this.sourceClusterId,
      revision,
      run: this.#runId,
      step: this.#txnCount,
    });

    await withRetries(async () => {
      const result = await this.store.kv
        .txn()
        .when(when.modRevision(PROGRESS_MARKER_KEY, '=', this.#markerRevision))
        .do(...operations, op.put(PROGRESS_MARKER_KEY, text))
        .otherwise(op.get(PROGRESS_MARKER_KEY))
        .commit();
      if (result.succeeded) {
        this.#markerRevision = result.revision;
        return;
      }

      const [response] = result.results;
      const found = response?.kind === 'range' ? response.keyValues[0] : undefined;
      if (found?.value.toString() !== text) {
        throw new MigrationFailure('the target was changed by another migration, or its progress marker was deleted');
      }
      this.#markerRevision = found.modRevision;
    });
    this.#revision = revision;
  }

  /**
   * Writes a value that is too large to share a transaction with the progress marker. The marker is updated before and
   * after the write, to detect a concurrent migration.
   *
   * The write itself does not check the marker, so a delayed attempt could overwrite newer data. The final comparison
   * of source and target would detect such an overwrite.
   */
  async applyLargePut(put: MessageInit<PutRequest>): Promise<void> {
    await this.apply([], this.#revision);
    await withRetries(() => this.store.client.call(SERVICES['etcdserverpb.KV'].Put, put));
    await this.apply([], this.#revision);
  }

  /** Deletes the progress marker. */
  async finish(): Promise<void> {
    await withRetries(() => this.store.kv.delete(PROGRESS_MARKER_KEY));
  }
}

/**
 * Retries idempotent work after transient errors. Keeps trying for about 30 s or more, long enough for an election or a
 * restart.
 */
export async function withRetries<T>(
  work: () => Promise<T>,
  isTransient: (error: unknown) => boolean = isTransientError,
): Promise<T> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await work();
    } catch (error) {
      if (!isTransient(error) || attempt >= ATTEMPTS_MAX) throw error;
      await delay(ATTEMPT_PAUSE_MS);
    }
  }
}

function isTransientError(error: unknown): boolean {
  if (!isGrpcError(error)) return false;
  const { grpcName, refusal, outcome } = error;
  if (refusal === 'RateLimited' || REFUSALS[refusal].retry === 'soon') return true;
  return outcome !== 'invalid' && ['UNAVAILABLE', 'DEADLINE_EXCEEDED', 'INTERNAL'].includes(grpcName);
}

export function isProgressMarker({ key }: Pick<KeyValue, 'key'>): boolean {
  return key.toString() === PROGRESS_MARKER_KEY;
}
