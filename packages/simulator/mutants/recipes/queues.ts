/** Mutants of the queue: at least one for each rule in src/recipes/queue/ledger.ts and fairness.ts. */
import { inQueue, type Mutant } from '../mutant.js';

const safety = { bug: 'own', kind: 'safety', recipe: 'queue' } as const;
const liveness = { ...safety, kind: 'liveness' } as const;

export const queues: readonly Mutant[] = [
  {
    ...safety,
    name: 'postponed-job-is-done',
    planted: 'queue: a job whose handler has put it off is deleted',
    edits: [
      inQueue(
        'work/attempt',
        'claims.releasing.release(this.claim, error.postponeMs, messageWithCauses(error))',
        'this.#finish({ claim: this.claim, job: this.#job })',
      ),
    ],
  },
  {
    ...liveness,
    name: 'offer-never-lapses',
    planted: 'queue: a job stays on offer to a dead worker',
    edits: [inQueue('dispatch/job-assigner', 'offer.sinceMs > dueMs', 'true')],
  },
  {
    ...liveness,
    name: 'unknown-claim-is-kept',
    planted: 'queue: a worker never runs a job whose claim has lost its response',
    edits: [inQueue('work/worker', 'this.#orphanedClaims.add(id);', ';')],
  },
  {
    ...safety,
    name: 'claim-trusts-the-offer',
    planted: 'queue: a claim does not check that the job is as it was offered',
    edits: [
      inQueue('work/claim-operations', 'op.txn(conditions, operations)', 'op.txn(conditions.slice(0, 1), operations)'),
    ],
  },
  {
    ...safety,
    name: 'completion-without-claim',
    planted: 'queue: a completion commits whatever has become of its claim',
    edits: [
      inQueue('work/finishing', 'this.#writer.excused.has(claim)', 'true'),
      inQueue('work/finishing', '? [this.#operations.isHeld(claim)]', '? []'),
    ],
  },
  {
    ...safety,
    name: 'turn-ends-early',
    planted: "queue: a dispatcher ends a group's turn while its job is still queued",
    edits: [inQueue('dispatch/groups', 'job !== 0 && behind === 0', 'false')],
  },
  {
    ...safety,
    name: 'group-in-order-of-ids',
    planted: "queue: a group's jobs from one transaction run in the order of their ids",
    edits: [inQueue('dispatch/groups', ' || one.sequence - other.sequence', '')],
  },
  {
    ...safety,
    name: 'group-has-a-place-too-many',
    planted: "queue: a dispatcher forgets that a group's lock is one of its places",
    edits: [inQueue('dispatch/groups', 'room > 1 &&', 'room > 0 &&')],
  },
  {
    ...safety,
    name: 'next-job-does-not-wait-for-the-start',
    planted: "queue: a group's next job gets its turn before the previous one has started",
    edits: [inQueue('dispatch/group-places', "? 'waiting' : 'started'", "? 'started' : 'started'")],
  },
  {
    ...safety,
    name: 'permit-is-taken-twice',
    planted: 'queue: a claim does not check that its permit of the rate limit is free',
    edits: [inQueue('work/claim-operations', 'conditions.push(when.absent(permitKey))', '')],
  },
  {
    ...safety,
    name: 'stop-fails-the-attempt',
    planted: 'queue: a handler that throws the abort of a stop has failed',
    edits: [
      inQueue(
        'work/attempt-rules',
        "'threw, perhaps for the abort': { none: 'failed', stop: 'excused-if-retryable'",
        "'threw, perhaps for the abort': { none: 'failed', stop: 'failed'",
      ),
    ],
  },
  {
    ...safety,
    name: 'deploy-is-a-crash',
    planted: 'queue: a handler that outlasts close() counts as crashed',
    edits: [inQueue('work/attempt', "this.#isExcused('outlasts close()')", 'false')],
  },
  {
    ...liveness,
    name: 'job-keeps-its-rank',
    planted: 'queue: a job that comes back keeps the rank of its creation',
    edits: [
      inQueue(
        'dispatch/backlog-job',
        'Math.max(this.rankRevision, this.modRevision, this.postponed?.modRevision ?? 0, this.requeuedRevision)',
        'this.rankRevision',
      ),
    ],
  },
  {
    ...liveness,
    name: 'spare-stays-with-busy-worker',
    planted: 'queue: an idle worker does not get the spare of a busy one',
    edits: [inQueue('dispatch/job-assigner', 'prefetch.worker !== worker', 'false')],
  },
];
