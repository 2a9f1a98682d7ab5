/** Builds the conditions and operations of a worker's transactions. See keys.ts for the keys. */
import type { Condition, Operation } from '@quorate/store/backend/backend';
import { op, when } from '@quorate/store/backend/operations';
import type { BasicStore } from '@quorate/store/basic-store';
import { dequeueOperations, unlockGroupOperation } from '../common/job-operations.js';
import { type QueueKeys, RESULTS } from '../common/keys.js';
import type { QueueSettings } from '../common/options.js';
import { type ChosenJob, type Claim, type DoneJob } from './claim.js';

export class ClaimOperations {
  readonly #store: BasicStore;
  readonly #keys: QueueKeys;
  readonly #queue: Omit<QueueSettings<never>, 'codec'>;
  readonly #isNotPaused: Condition;

  constructor(store: BasicStore, queue: Omit<QueueSettings<never>, 'codec'>) {
    this.#store = store;
    this.#keys = queue.keys;
    this.#queue = queue;
    this.#isNotPaused = when.absent(queue.keys.paused);
  }

  /**
   * Returns the operation that claims a job. Only the worker that wins the claim reads the job, so its value is sent
   * once.
   */
  take({ id, lease, runMode, crashes, modRevision, permit, isSuccessor }: ChosenJob, done?: DoneJob): Operation {
    const keys = this.#keys;
    const [at, claim] = [keys.of('jobs', id), keys.of('claims', id)];
    const conditions = [
      when.modRevision(at, '=', modRevision),
      when.absent(claim),
      this.#isNotPaused,
      when.absent(keys.of('delays', id)),
      when.version(keys.marker('alone', id), '=', crashes.alone),
      when.version(keys.marker('shared', id), '=', crashes.shared),
    ];

    const operations = [
      op.get(at),
      op.put(claim, this.#store.processName, { lease: lease.id }),
      op.put(keys.marker(runMode, id), ''),
    ];

    const permitKey = this.permitKey(permit);
    if (permitKey !== undefined) {
      conditions.push(when.absent(permitKey));
      operations.push(op.put(permitKey, '', { ttlMs: this.#queue.rateLimit?.perMs }));
    }

    const group = isSuccessor ? done?.job.group : undefined;
    if (done === undefined || group === undefined) {
      conditions.push(when.absent(keys.behind(id)));
      return op.txn(conditions, operations);
    }

    const groupPrefix = keys.groupPrefix(group);
    conditions.push(when.value(groupPrefix, '=', done.claim.id), when.modRevision(groupPrefix + id, '=', modRevision));
    operations.push(op.delete(groupPrefix + id), op.delete(keys.behind(id)), op.put(groupPrefix, id));
    return op.txn(conditions, operations, [unlockGroupOperation(keys, group, done.claim.id)]);
  }

  finish({ claim, job, resultRecord }: DoneJob, lease: bigint, next?: ChosenJob): readonly Operation[] {
    const keys = this.#keys;
    const { id } = claim;
    const isRemembered = this.#queue.doneLeases !== undefined && job.randomId !== true;
    return [
      op.delete(keys.of('jobs', id)),
      ...(isRemembered ? [op.put(keys.of('done', id), job.token ?? '', { lease })] : []),
      ...this.result(id, resultRecord),
      ...(job.parts === undefined ? [] : [op.delete({ prefix: keys.parts(id) })]),
      ...this.release(claim),
      // If the group's next job is claimed too, that claim handles the group lock: a transaction may not both delete
      // and put a key.
      ...dequeueOperations(keys, id, next?.isSuccessor ? { ...job, group: undefined } : job),
    ];
  }

  /**
   * Stores the result record. Without one, deletes the record of any earlier job with this id, which would be mistaken
   * for this job's.
   */
  result(id: string, resultRecord: DoneJob['resultRecord']): readonly Operation[] {
    const { keys, keepDoneMs: ttlMs } = this.#queue;
    if (ttlMs === undefined) return [];
    return [
      resultRecord === undefined
        ? op.delete(keys.of(RESULTS, id))
        : op.put(keys.of(RESULTS, id), resultRecord, { ttlMs }),
    ];
  }

  release({ id, runMode, crashes }: Claim): readonly Operation[] {
    const keys = this.#keys;
    const other = runMode === 'alone' ? 'shared' : 'alone';
    const releasing = [op.delete(keys.of('claims', id)), op.delete(keys.marker(runMode, id))];
    if (crashes[other] > 0) releasing.push(op.delete(keys.marker(other, id)));
    return releasing;
  }

  /** True while the worker holds the claim, and after its loss until the job changes or another worker claims it. */
  isUntouched({ id, runMode, crashes, modRevision, revision }: Claim): readonly Condition[] {
    const keys = this.#keys;
    const other = runMode === 'alone' ? 'shared' : 'alone';
    return [
      when.createRevision(keys.of('claims', id), '<', revision + 1),
      when.modRevision(keys.of('jobs', id), '=', modRevision),
      when.modRevision(keys.marker(runMode, id), '=', revision),
      when.version(keys.marker(other, id), '=', crashes[other]),
    ];
  }

  permitKey(permit: number): string | undefined {
    const { rateLimit } = this.#queue;
    return rateLimit && `${this.#keys.permits}${Math.ceil(rateLimit.perMs)}/${permit}`;
  }

  postponedKey({ id }: Claim): string {
    return this.#keys.marker('postponed', id);
  }

  isHeld({ id, revision }: Claim): Condition {
    return when.createRevision(this.#keys.of('claims', id), '=', revision);
  }
}
