/** Records the jobs whose handlers have returned. */

import { commitWithReserve } from '@quorate/recipes/common/reserve';
import { isRetryable, isStoreFull } from '@quorate/recipes/common/retry';
import type { TxnResult } from '@quorate/store/backend/backend';
import { op, when } from '@quorate/store/backend/operations';
import type { BasicStore } from '@quorate/store/basic-store';
import { StoreError } from '@quorate/store/common/errors';
import { CompletionWrites } from '../common/completion.js';
import type { QueueSettings } from '../common/options.js';
import { endPartOperations } from '../common/parts.js';
import { type Claim, claimIn, type DoneJob, type FinishAndClaim } from './claim.js';
import type { ClaimOperations } from './claim-operations.js';
import type { ClaimWriter } from './claim-writer.js';
import { lacksSpace } from './claim-writer.js';
import type { Releasing } from './releasing.js';

export class Finishing {
  readonly #store: BasicStore;
  readonly #doneLeases: QueueSettings<never>['doneLeases'];
  readonly #releasing: Releasing;
  readonly #writer: ClaimWriter;
  readonly #operations: ClaimOperations;

  constructor(
    store: BasicStore,
    doneLeases: QueueSettings<never>['doneLeases'],
    writer: ClaimWriter,
    releasing: Releasing,
  ) {
    this.#store = store;
    this.#doneLeases = doneLeases;
    this.#releasing = releasing;
    this.#writer = writer;
    this.#operations = writer.operations;
  }

  /**
   * Deletes jobs that are done, and claims the next ones in the same transaction. Returns the result of each claim, or
   * undefined if the store has not confirmed all deletions.
   */
  async finishAndTake(steps: readonly FinishAndClaim[]): Promise<readonly (Claim | undefined)[] | undefined> {
    const write = (lease: bigint): Promise<TxnResult> => {
      const compare = steps.map(({ claim }) => this.#operations.isHeld(claim));
      const operations = steps.map((step) => this.#operations.take(step.next, step));
      for (const step of steps) {
        operations.push(...this.#operations.finish(step, lease, step.next));
        if (this.#writer.expectsPostponed) operations.push(op.delete(this.#operations.postponedKey(step.claim)));
        else compare.push(when.absent(this.#operations.postponedKey(step.claim)));
      }
      operations.push(...endPartOperations(...steps.map(({ partEnd }) => partEnd)));
      return this.#writer.trackUnknownClaim(this.#writer.write(compare, operations, steps.some(takesSpace)));
    };

    const { succeeded, revision, results } = await this.#withDoneLease(steps, write);
    this.#writer.expectsPostponed ||= !succeeded;
    return succeeded ? steps.map(({ next }, index) => claimIn(next, revision, results[index])) : undefined;
  }

  /**
   * Deletes a job that is done, and remembers its id. A worker that has lost its claim may still do so until another
   * starts the job.
   */
  async finish(done: DoneJob): Promise<void> {
    const { claim } = done;
    // The last write below has its operations in both branches, and so would carry a result twice.
    if ((done.resultRecord ?? done.partEnd) && (await this.finishWith(done, new CompletionWrites()))) return;
    if (done.partEnd !== undefined) return await this.#releasing.release(claim);

    const write = async (lease: bigint): Promise<TxnResult> => {
      const finishing = this.#operations.finish({ ...done, resultRecord: undefined }, lease);
      if (!this.#writer.expectsPostponed) {
        const plain = await commitWithReserve(
          this.#store,
          [this.#operations.isHeld(claim), when.absent(this.#operations.postponedKey(claim))],
          finishing,
        );
        if (plain.succeeded) return plain;
        this.#writer.expectsPostponed = true;
      }

      const all = [...finishing, op.delete(this.#operations.postponedKey(claim))];
      return await commitWithReserve(this.#store, [this.#operations.isHeld(claim)], all, [
        op.txn(this.#operations.isUntouched(claim), all),
      ]);
    };

    await this.#writer.writeResult(claim, () => this.#withDoneLease([done], write));
  }

  /**
   * Like finish(), with the handler's writes, whose puts may not use the store's reserved space, and so wait
   * while it is full. Rejects if the store refuses them for another reason, or if one of their conditions is false.
   * Returns false if the job has changed, as it has when the write is repeated after a lost response.
   */
  async finishWith(done: DoneJob, { conditions, operations, mayNeedSpace }: CompletionWrites): Promise<boolean> {
    const { claim } = done;
    const writeWithRecord = (resultRecord: DoneJob['resultRecord'], lease: bigint): Promise<TxnResult> => {
      const compare = this.#writer.excused.has(claim)
        ? [this.#operations.isHeld(claim)]
        : this.#operations.isUntouched(claim);
      return this.#writer.writeWithNextClaim(claim, done, (next, claimOperations) => {
        const finishing = this.#operations.finish({ ...done, resultRecord }, lease, next);
        const own = [...finishing, op.delete(this.#operations.postponedKey(claim)), ...endPartOperations(done.partEnd)];
        const all = [...operations, ...own, ...claimOperations];
        const success = [op.txn(conditions, all)];
        const isGrowing = mayNeedSpace || takesSpace({ ...done, resultRecord });
        return this.#writer.write(compare, success, isGrowing).catch((error: unknown) => {
          if (!isStoreFull(error) || mayNeedSpace || resultRecord || done.partEnd === undefined) throw error;
          return this.#writer.parts.writeIntoReserve(done.partEnd, error, () =>
            commitWithReserve(this.#store, compare, success),
          );
        });
      });
    };

    const write = (lease: bigint): Promise<TxnResult> =>
      writeWithRecord(done.resultRecord, lease).catch((error: unknown) => {
        if (done.resultRecord === undefined || !lacksSpace(error)) throw error;
        this.#writer.warn('cannot retain a finished job', error);
        return writeWithRecord(undefined, lease);
      });

    const slot = this.#writer.slots.get(claim);
    const shouldRetry = (error: unknown): boolean =>
      (!isStoreFull(error) || slot?.waitsForRoom() !== false) && isRetryable(error);
    const written = await this.#writer.writeResult(claim, () => this.#withDoneLease([done], write), shouldRetry);

    const [inner] = written?.results ?? [];
    if (inner?.kind !== 'txn') return written === undefined;
    if (inner.succeeded) return true;
    throw new StoreError(
      'conflict',
      'rejected',
      "a condition of the job's completion is false, so nothing was written",
    );
  }

  /**
   * Calls `write` with the lease for `done` keys, which detect duplicate ids. Jobs with random ids need no such key.
   */
  #withDoneLease(done: readonly DoneJob[], write: (lease: bigint) => Promise<TxnResult>): Promise<TxnResult> {
    const doneLeases = this.#doneLeases;
    if (doneLeases === undefined || done.every(({ job }) => job.randomId === true)) return write(0n);
    return doneLeases.use(() => ({}), write);
  }
}

/** Whether the records of a finished job take more space than its deletion frees. */
function takesSpace({ claim, resultRecord, partEnd }: DoneJob): boolean {
  return resultRecord !== undefined || (partEnd?.record.length ?? 0) > claim.stored.length;
}
