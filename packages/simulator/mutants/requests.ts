/** Mutants that break client responses or the state machine. */
import { inRecipes, inReplica, inStateMachine, type Mutant, replicaTest, stateMachineTest } from './mutant.js';

export const requests: readonly Mutant[] = [
  {
    bug: 'B30',
    name: 'answer-of-another-entry',
    planted: 'requests: a proposal is answered by whatever is applied at its index',
    kind: 'safety',
    edits: [inReplica('requests/requests', 'if (proposed.term === term)', 'if (proposed.term >= 0)')],
    test: replicaTest('requests/requests'),
  },
  {
    bug: 'B30',
    name: 'unknown-told-as-refused',
    planted: 'requests: an unknown outcome is told as a refusal',
    kind: 'safety',
    edits: [
      inReplica('common/failure', "failure('outcome-unknown', 'unknown',", "failure('outcome-unknown', 'rejected',"),
    ],
  },
  {
    bug: 'B30',
    name: 'deposed-leader-is-silent',
    planted: 'requests: what nobody may be left to decide is never answered',
    kind: 'liveness',
    edits: [
      inReplica('requests/requests', 'failUndecided() {', 'failUndecided() {\n        return;'),
      inReplica('requests/requests', 'this.#proposed.takeIf(isLate)', '[]'),
    ],
    test: replicaTest('requests/requests'),
    outOfReach: 'clients of the simulator have time limits of their own, as real ones have',
  },
  {
    bug: 'B83',
    name: 'write-sent-again',
    planted: 'requests: what was sent to a leader that is lost is sent to the next one',
    kind: 'safety',
    edits: [
      inReplica(
        'requests/requests',
        `this.#forwarded.takeIf(isLate))
            this.end(request, outcomeUnknown);`,
        `this.#forwarded.takeIf(isLate))
            this.wait(request);`,
      ),
    ],
    test: replicaTest('requests/requests'),
  },
  {
    bug: 'own',
    name: 'overtaken-by-a-snapshot-sent-again',
    planted: 'requests: a proposal at an index that a snapshot jumped over is taken for overwritten and proposed again',
    kind: 'safety',
    edits: [
      inReplica(
        'requests/requests',
        `takeIf((_, at) => at <= index))
            this.#failProposed(proposed, outcomeUnknown);`,
        `takeIf((_, at) => at <= index))
            proposed.overwritten();`,
      ),
    ],
    test: replicaTest('requests/requests'),
  },
  {
    bug: 'own',
    name: 'index-used-again-means-overwritten',
    planted:
      'requests: a proposal whose index this leader uses again is proposed again, though another log may hold it',
    kind: 'safety',
    edits: [
      inReplica('requests/requests', 'this.#displaced.push({ index, proposed: former });', 'former.overwritten();'),
    ],
    test: replicaTest('requests/requests'),
  },
  {
    bug: 'own',
    name: 'forwarded-request-taken-twice',
    planted: 'requests: a forwarded request that arrives twice is proposed twice',
    kind: 'safety',
    edits: [inReplica('requests/received-requests', 'if (ids[slot] >= requestId)', 'if (requestId < 0)')],
    test: replicaTest('requests/requests'),
  },
  {
    bug: 'own',
    name: 'removed-member-forwards-twice',
    planted:
      'requests: what a removed member had forwarded is taken again when it comes a second time, for it is forgotten',
    kind: 'safety',
    edits: [inReplica('requests/request-router', 'this.#deps.isRemoved(from) || ', '')],
    test: replicaTest('requests/requests'),
  },
  {
    bug: 'own',
    name: 'requests-numbered-anew',
    planted:
      'requests: a member that restarts numbers what it forwards from 1 again, so a response to its former life ends another request',
    kind: 'safety',
    edits: [
      inReplica(
        'replica',
        "new Requests(1 + io.random.stream('forward-ids').integer(FORWARD_ID_BOUND))",
        'new Requests(1)',
      ),
    ],
    test: replicaTest('requests/follower-writes.slow'),
  },
  {
    bug: 'B75',
    name: 'revision-from-what-is-left',
    planted:
      'store: a loaded snapshot has the revision of the newest version that is left; and compaction drops the delete at the very revision that is still readable',
    kind: 'safety',
    edits: [
      // This edit only exposes the mutant's bug, which derives a snapshot's revision from the newest surviving change.
      // The edit lets compaction drop the latest delete. Normal compaction always keeps the latest change, which hides
      // the bug.
      inStateMachine(
        'history/compaction',
        'isTombstone(change) && revision < compactRevision',
        'isTombstone(change) && revision <= compactRevision',
      ),
      inStateMachine(
        'snapshot/loader',
        'const { key, modRevision, isNewest, isDelete, lease, order } = item;',
        'const { key, modRevision, isNewest, isDelete, lease, order } = item;\n        this.seen = Math.max(this.seen ?? 1, modRevision);',
      ),
      inStateMachine(
        'snapshot/loader',
        '#store(key, modRevision, source, start, end) {',
        '#store(key, modRevision, source, start, end) {\n        this.seen = Math.max(this.seen ?? 1, modRevision);',
      ),
      inStateMachine(
        'snapshot/loader',
        '...this.#sink.state });',
        '...this.#sink.state, revision: this.#sink.seen ?? 1 });',
      ),
    ],
    test: stateMachineTest('store.property.slow'),
  },
  {
    bug: 'B76',
    name: 'tombstone-dropped-at-its-revision',
    planted: 'store: compaction drops the delete at the very revision that is still readable',
    kind: 'safety',
    edits: [
      inStateMachine(
        'history/compaction',
        'isTombstone(change) && revision < compactRevision',
        'isTombstone(change) && revision <= compactRevision',
      ),
    ],
    test: stateMachineTest('store.property.slow'),
  },
  {
    bug: 'B77',
    name: 'refused-in-the-middle',
    planted:
      'store: whether a read inside a transaction can be answered is found out when its turn comes, after writes',
    kind: 'safety',
    edits: [
      inStateMachine(
        'write/writer',
        'return checkRevision(operation.revision, this.#revision, this.#compactRevision);',
        'return undefined;',
      ),
    ],
    test: stateMachineTest('store.property.slow'),
  },
  {
    bug: 'B81',
    name: 'read-of-the-revision-being-made',
    planted: 'store: a read inside a transaction may name the revision that the transaction makes',
    kind: 'safety',
    edits: [
      inStateMachine(
        'write/writer',
        'return checkRevision(operation.revision, this.#revision, this.#compactRevision);',
        'return checkRevision(operation.revision, this.#revision + 1, this.#compactRevision);',
      ),
    ],
    test: stateMachineTest('store.property.slow'),
  },
  {
    bug: 'own',
    name: 'proposal-waits-for-its-index',
    planted: "requests: a deposed leader's proposal waits until other writes fill its log index",
    kind: 'liveness',
    edits: [inReplica('requests/requests', 'this.#appliedTerm = term;', '')],
    test: 'packages/simulator/dist/test/liveness-run.slow.test.js',
    outOfReach: 'new requests fill the log in these runs; runs that send nothing new are in that test',
  },
  {
    bug: 'own',
    name: 'transaction-misses-insertion',
    planted: 'transact(): a key that is added to a range that was read is no conflict',
    kind: 'safety',
    edits: [inRecipes('transact/read-set', 'modRevision: this.revision + 1', 'modRevision: Number.MAX_SAFE_INTEGER')],
    test: 'packages/simulator/dist/test/transactions.slow.test.js',
    outOfReach: 'these runs have no recipes; the runs of transact() are in that test',
  },
  {
    bug: 'own',
    name: 'transaction-misses-deletion',
    planted: 'transact(): a key that is deleted from a range that was read is no conflict',
    kind: 'safety',
    edits: [inRecipes('transact/read-set', 'this.#guardKey(key, modRevision);', ';')],
    test: 'packages/simulator/dist/test/transactions.slow.test.js',
    outOfReach: 'these runs have no recipes; the runs of transact() are in that test',
  },
  {
    bug: 'own',
    name: 'transaction-reads-two-revisions',
    planted: 'transact(): concurrent first reads each take the newest revision',
    kind: 'safety',
    edits: [inRecipes('transact/read-batcher', 'this.#firstRead = reading.then(ended, ended);', '')],
    test: 'packages/simulator/dist/test/transactions.slow.test.js',
    outOfReach: 'these runs have no recipes; the runs of transact() are in that test',
  },
];
