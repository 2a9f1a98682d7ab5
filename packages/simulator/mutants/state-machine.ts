/** Mutants that break leases, watches, locks and the bounds of counters. */
import {
  inReplica,
  inServer,
  inStateMachine,
  inStore,
  type Mutant,
  replicaTest,
  serverTest,
  stateMachineTest,
} from './mutant.js';

export const stateMachine: readonly Mutant[] = [
  {
    bug: 'own',
    name: 'bound-ignored',
    planted: 'store: an increment passes its bound',
    kind: 'safety',
    edits: [inStateMachine('write/writer', '!isWithin(bounds, updated)', 'false')],
  },
  {
    bug: 'own',
    name: 'refused-bound-keeps-writes',
    planted: 'store: the writes before a refused increment stay',
    kind: 'safety',
    edits: [inStateMachine('write/writer', 'this.#mayFail ||= operation.update?.bounds !== undefined;', '')],
    test: stateMachineTest('write/bounds'),
    outOfReach: "the simulator's writes have limits, for which the store keeps an undo log anyway",
  },
  {
    bug: 'own',
    name: 'bound-not-sent',
    planted: 'increment(): the request lacks its max, so a show is oversold',
    kind: 'safety',
    edits: [inStore('backend/bounded-increments', 'max: by > 0 ? max : undefined', 'max: undefined')],
    recipe: 'counter',
  },
  {
    bug: 'B71',
    name: 'lease-ends-by-name',
    planted: 'store: a lease that is named as due ends, though it was renewed before that was decided',
    kind: 'safety',
    edits: [inStateMachine('write/control', 'if (info.deadlineMs <= this.#timeOf(info))', 'if (true)')],
    test: stateMachineTest('keyspace/lease'),
  },
  {
    bug: 'B71',
    name: 'no-grace-after-a-standstill',
    planted: 'lessor: a leader that stood still ends leases before it has heard the renewals that wait at its door',
    kind: 'safety',
    edits: [
      inReplica(
        'time/lease-expiry',
        'nowMs - this.#lastTickMs > PAUSE_HEARTBEATS * heartbeatTicks * tickMs',
        'nowMs < 0',
      ),
    ],
    test: replicaTest('time/lease-expiry'),
  },
  {
    bug: 'B72',
    name: 'progress-is-the-store-s',
    planted: 'watch: a watcher claims to have seen everything that was published, also while it is behind',
    kind: 'safety',
    edits: [
      inStateMachine(
        'watch/watcher-set',
        'return Math.min(this.position - 1, this.#deps.publishedRevision());',
        'return this.#deps.publishedRevision();',
      ),
    ],
    test: stateMachineTest('watch/hub.property.slow'),
  },
  {
    bug: 'B73',
    name: 'watch-begins-again-after-a-snapshot',
    planted: 'watch: when a snapshot has replaced the store, all watchers begin again',
    kind: 'safety',
    edits: [
      inStateMachine(
        'watch/hub',
        'set.isSynced = false;',
        `set.isSynced = false;
            set.position = Math.max(store.compactRevision, 1);
            for (const watcher of set.all())
                watcher.next = set.position;`,
      ),
    ],
    test: stateMachineTest('watch/hub.property.slow'),
  },
  {
    bug: 'B74',
    name: 'slow-watch-skips',
    planted: 'watch: a watcher that wanted no more for a while goes on with the present',
    kind: 'safety',
    edits: [
      inStateMachine(
        'watch/hub',
        'if (this.#paused.delete(watcher)) {\n            this.#assignToSet(watcher);',
        'if (this.#paused.delete(watcher)) {\n            watcher.next = this.#publishedRevision + 1;\n            this.#assignToSet(watcher);',
      ),
    ],
    test: stateMachineTest('watch/hub.property.slow'),
  },
  {
    bug: 'B79',
    name: 'slow-watch-is-told-twice',
    planted: 'watch: the events with which a watcher says that it wants no more come again',
    kind: 'safety',
    edits: [
      inStateMachine(
        'watch/hub',
        'if (!wantsMore)\n',
        'if (!wantsMore) watcher.next = events[0].keyValue.modRevision;\n        if (!wantsMore)\n',
      ),
    ],
    test: stateMachineTest('watch/hub.property.slow'),
  },
  {
    bug: 'B80',
    name: 'future-start-at-a-lagging-member',
    planted: 'watch: a start beyond what the member has is taken for the present',
    kind: 'safety',
    edits: [
      inStateMachine(
        'watch/hub',
        ': startRevision;\n',
        ': Math.min(startRevision, Math.max(store.revision, this.#publishedRevision) + 1);\n',
      ),
    ],
    test: stateMachineTest('watch/hub.property.slow'),
  },
  {
    bug: 'B82',
    name: 'lock-of-a-dead-session',
    planted: 'lock service: who has waited has the lock when its turn comes, whether or not its session is still alive',
    kind: 'safety',
    edits: [
      inServer(
        'etcd/concurrency/candidacy',
        `!== candidate.createRevision)
                this.#end(this.#options.keyLostFailure);
            else if (`,
        '!== candidate.createRevision || ',
      ),
    ],
    test: serverTest('etcd/concurrency/locks'),
    outOfReach:
      'a lock is a key with a lease, and those are simulated (see [B71]); the service that waits for one and hands it out stands above the simulated part',
  },
  {
    bug: 'own',
    name: 'time-lags-by-each-stamp',
    planted: 'cluster time: a leader sets its time back to each stamp of its own when that is applied',
    kind: 'liveness',
    edits: [inReplica('time/cluster-time', 'if (isOwn)\n            return;\n', '')],
    test: replicaTest('time/cluster-time'),
  },
];
