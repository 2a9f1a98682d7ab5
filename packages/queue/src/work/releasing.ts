/** Ends the claims of jobs that are not done: they have failed, are postponed, or have not started. */

import { commitWithReserve } from '@quorate/recipes/common/reserve';
import type { Operation } from '@quorate/store/backend/backend';
import { op, when } from '@quorate/store/backend/operations';
import type { BasicStore } from '@quorate/store/basic-store';
import { StoreError } from '@quorate/store/common/errors';
import { delayOperations, dequeueOperations } from '../common/job-operations.js';
import { jobIn, NO_ROOM_FOR_ERROR, type QueueKeys, type StoredJob, textOfJob } from '../common/keys.js';
import { endPartOperations, partEndOf } from '../common/parts.js';
import { type Claim, type FailedJobMove, withCrashes } from './claim.js';
import type { ClaimOperations } from './claim-operations.js';
import type { ClaimWriter } from './claim-writer.js';

export class Releasing {
  readonly #store: BasicStore;
  readonly #keys: QueueKeys;
  readonly #writer: ClaimWriter;
  readonly #operations: ClaimOperations;

  constructor(store: BasicStore, keys: QueueKeys, writer: ClaimWriter) {
    this.#store = store;
    this.#keys = keys;
    this.#writer = writer;
    this.#operations = writer.operations;
  }

  /**
   * Ends a claim without counting its attempt. The job then waits for `delayMs`. A `reason` goes into the `postponed`
   * marker, whose revision sends the job to the back of the queue for later dispatchers too. The job itself is written
   * again only to keep its count of crashes.
   */
  async release(claim: Claim, delayMs = 0, reason?: string): Promise<void> {
    const { id, stored, crashes } = claim;
    const job = crashes.alone + crashes.shared === 0 ? undefined : jobIn(stored);
    this.#writer.expectsPostponed ||= reason !== undefined;

    if (job === undefined) {
      const marking = reason === undefined ? [] : [op.put(this.#operations.postponedKey(claim), reason)];
      await this.#writer.writeIfClaimHeld(claim, [
        ...this.#operations.release(claim),
        ...marking,
        ...delayOperations(this.#store, this.#keys, id, delayMs),
      ]);
      return;
    }

    const counted = withCrashes(job, crashes);
    await this.record(
      claim,
      { ...counted, error: reason ?? counted.error, stack: undefined },
      { retryAfterMs: delayMs },
    );
  }

  /**
   * Ends a claim for which no handler has run, and returns its permit of the rate limit. `preferred` replaces
   * `operations` if the store has room.
   */
  async putBack(claim: Claim, operations: readonly Operation[], preferred?: readonly Operation[]): Promise<void> {
    const permit = this.#operations.permitKey(claim.permit);
    const ending = [...this.#operations.release(claim)];
    if (permit !== undefined) ending.push(op.txn([when.modRevision(permit, '=', claim.revision)], [op.delete(permit)]));
    await this.#writer.writeIfClaimHeld(claim, [...ending, ...operations], preferred && [...ending, ...preferred]);
  }

  /**
   * Deletes the marker by which the claim's end would count as a crash. The claim stays, because its handler still
   * runs, and may yet finish.
   */
  async deleteCrashMarker(claim: Claim): Promise<void> {
    this.#writer.excused.add(claim);
    const deletion = op.delete(this.#keys.marker(claim.runMode, claim.id));
    await this.#writer.withRetries(this.#store.closed, () =>
      commitWithReserve(this.#store, [this.#operations.isHeld(claim)], [deletion]),
    );
  }

  /** Stores a job after an attempt, and ends the claim. Returns false if the worker had lost the claim. */
  async record(claim: Claim, { value, stack, ...job }: StoredJob, outcome: FailedJobMove): Promise<boolean> {
    const keys = this.#keys;
    const { id } = claim;
    const isRetried = 'retryAfterMs' in outcome;
    const moveOperations = (fields: Omit<StoredJob, 'value'>): readonly Operation[] => {
      const text = textOfJob(JSON.stringify(value), fields);
      if (isRetried) return [op.put(keys.of('jobs', id), text)];
      const { keepMs: ttlMs } = outcome;
      return [
        op.delete(keys.of('jobs', id)),
        op.put(keys.of('failed', id), text, ttlMs === undefined ? {} : { ttlMs }),
      ];
    };

    const delayOrLeave = isRetried
      ? delayOperations(this.#store, keys, id, outcome.retryAfterMs)
      : dequeueOperations(keys, id, job);
    const ending = [
      ...this.#operations.release(claim),
      op.delete(this.#operations.postponedKey(claim)),
      ...delayOrLeave,
    ];
    if (!isRetried) {
      const partEnd = partEndOf(keys, id, job, 'failed', { error: job.error ?? NO_ROOM_FOR_ERROR });
      ending.push(...this.#operations.result(id, undefined), ...endPartOperations(partEnd));
      if (job.parts !== undefined && outcome.keepMs !== undefined) {
        ending.push(
          ...(await this.#writer.parts.expiryOperations(id, job.parts, outcome.keepMs, this.#operations.isHeld(claim))),
        );
      }
    }

    try {
      const withStack = stack && [...moveOperations({ ...job, stack }), ...ending];
      return await this.#writer.writeIfClaimHeld(claim, [...moveOperations(job), ...ending], withStack);
    } catch (error) {
      if (!(error instanceof StoreError) || error.kind !== 'invalid') throw error;
      // The job is close to the size limit. Without its error and times, and with few other keys, it needs less space
      // than add() did.
      const bare = {
        ...job,
        error: undefined,
        addedAt: undefined,
        failedAt: undefined,
        excused: undefined,
        token: undefined,
      };
      return (
        (await this.#writer.writeIfClaimHeld(claim, moveOperations(bare))) &&
        (await this.#writer.writeIfClaimHeld(claim, ending))
      );
    }
  }

  /**
   * Ends a claim whose result could not be recorded. The attempt counts as a crash, and the job waits for `delayMs`.
   */
  async drop(claim: Claim, delayMs: number): Promise<void> {
    const { id } = claim;
    const delay = delayOperations(this.#store, this.#keys, id, delayMs);
    // The cause may be a permission that has been revoked.
    this.#writer.parts.forgetPermissions();
    await this.#writer.writeIfClaimHeld(claim, [op.delete(this.#keys.of('claims', id)), ...delay]);
  }
}
