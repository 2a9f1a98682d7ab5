/** Mutants that break the on-disk log or member startup. */
import { inIo, inRaft, inReplica, inWal, ioTest, type Mutant, raftTest, replicaTest, walTest } from './mutant.js';

/** The simulator cannot detect bugs in directory locking, because each simulated member has its own disk. */
const LOCKS = 'who uses a directory is known to the operating system alone';

/** Turns off the comparison of histories [M9], which would keep the two clusters apart and so hide the defect. */
const WITHOUT_HISTORY_CHECK = inReplica('wire-driver', 'history: () => driver().replica.directoryIds,', '');

export const storage: readonly Mutant[] = [
  {
    bug: 'own',
    name: 'living-holder-overlooked',
    planted: 'directory lock: a process takes a directory that another one has open',
    kind: 'safety',
    edits: [inIo('disk/directory-lock', "if (state === 'alive')", "if (state === 'nobody')")],
    test: ioTest('disk/directory-lock.slow'),
    outOfReach: LOCKS,
  },
  {
    bug: 'own',
    name: 'writes-after-a-standstill',
    planted: 'disk: a process that stood still writes on, though another one may have taken its directory meanwhile',
    kind: 'safety',
    edits: [inIo('disk/file-disk', '!(lock.mayBeLost || PATH_OPERATIONS.has(operation))', 'lock !== null')],
    test: ioTest('disk/directory-lock.slow'),
    outOfReach: LOCKS,
  },
  {
    bug: 'own',
    name: 'torn-configuration-forgotten',
    planted:
      'log: after a start only those changes of the voters count that the commit index covers, which a crash can take away',
    kind: 'safety',
    edits: [inRaft('log/log', 'this.commit = Math.max(this.commit, this.#provenCommit());', '')],
    test: raftTest('proven-commit'),
  },
  {
    bug: 'B32',
    name: 'cut-tail-comes-back',
    planted: 'log: at the start an entry that replaces another one leaves those after it',
    kind: 'safety',
    edits: [
      inWal(
        'entry-run',
        'list.length = length;',
        '(this.tails ??= []).push(list.splice(length, list.length).slice(1));',
      ),
      inWal(
        'entry-run',
        'this.#ends.push(end);',
        `this.#ends.push(end);
        const lists = [this.#terms, this.#types, this.#payloads, this.#starts, this.#ends];
        this.tails?.forEach((tail, i) => lists[i].push(...tail));
        this.tails = undefined;`,
      ),
    ],
    test: walTest('replay'),
  },
  {
    bug: 'B35',
    name: 'wiped-member-keeps-its-name',
    planted:
      'membership: who asks to join under a known name gets the id of the member that had it, whatever its directory',
    kind: 'safety',
    edits: [inReplica('members/membership', 'return present.instance === request.instance;', 'return true;')],
  },
  {
    bug: 'B35',
    name: 'founds-itself-again',
    planted:
      'bootstrap: a member that has lost its directory bootstraps itself once more under the id of the list, though the others know that it was started',
    kind: 'safety',
    edits: [
      inReplica(
        'boot/static-bootstrap',
        'if (!view.members.some(({ id, isStarted }) => id === memberId && isStarted))',
        'if (true)',
      ),
      inReplica(
        'requests/address-publisher',
        'else if (!isPublished || known.instance !== instance)',
        'else if (!isPublished || known.instance === "")',
      ),
      inReplica(
        'stop-conditions',
        "return taken === '' || taken === directoryOfGivenId ?",
        'return taken !== undefined ?',
      ),
    ],
    test: replicaTest('boot/static-bootstrap'),
  },
  {
    bug: 'B35',
    name: 'forgets-who-was-started',
    planted:
      'bootstrap: whoever answers a member with an empty directory goes by what it has applied, and not by what stands in its log',
    kind: 'safety',
    edits: [inReplica('members/peer-view', 'return found;', 'return [];'), WITHOUT_HISTORY_CHECK],
    test: replicaTest('members/peer-view'),
  },
  {
    bug: 'B35',
    name: 'stray-follows-strangers',
    planted:
      'replica: whoever has bootstrapped a cluster alone, and again with an empty directory, follows those added since',
    kind: 'safety',
    edits: [
      inReplica(
        'replica',
        'if (this.#halted || isUnknownPeer(from, this.#options.memberId, this.#state))',
        'if (this.#halted)',
      ),
      WITHOUT_HISTORY_CHECK,
    ],
    test: replicaTest('stop-conditions'),
  },
  {
    bug: 'B35',
    name: 'stray-stays-alone',
    planted:
      'stop conditions: whoever has bootstrapped a cluster alone, and again with an empty directory, goes on beside those added since',
    kind: 'liveness',
    edits: [
      inReplica('stop-conditions', 'if (!isUnknownPeer(id, self, state))', 'if (id !== self)'),
      WITHOUT_HISTORY_CHECK,
    ],
    test: replicaTest('stop-conditions'),
  },
  {
    bug: 'B35',
    name: 'lost-log-taken-for-a-new-one',
    planted: 'log: a member that has had a log starts with an empty one',
    kind: 'safety',
    edits: [
      inWal(
        'recovery',
        'if (this.#options.mustExist === true || this.#snapshot.index > 0) {',
        'if (path === undefined) {',
      ),
    ],
    test: walTest('wal.slow'),
  },
  {
    bug: 'B37',
    name: 'acknowledged-before-the-sync',
    planted: 'log: what must be synced is only written',
    kind: 'safety',
    edits: [
      inWal(
        'log',
        'this.#disk.writeSynced(path, offset, [bytes], written);',
        'this.#disk.write(path, offset, [bytes], written);',
      ),
    ],
  },
  {
    bug: 'B38',
    name: 'damage-taken-for-the-end',
    planted: "log: a damaged frame is taken for the log's end",
    kind: 'safety',
    edits: [
      inWal(
        'recovery',
        "if (reading.kind === 'damaged')",
        "if (reading.kind === 'damaged')\n                return;\n            if (reading.kind === 'none')",
      ),
    ],
    test: walTest('damage.slow'),
  },
  {
    bug: 'B54',
    name: 'votes-need-no-sync',
    planted: 'core: a change of term or vote alone need not be durable before messages leave',
    kind: 'safety',
    edits: [
      inRaft('ready', 'core.hardStateReported.term !== reported.term ||', ''),
      inRaft('ready', 'core.hardStateReported.vote !== reported.vote ||', ''),
    ],
  },
  {
    bug: 'own',
    name: 'segment-begun-on-unsynced-ground',
    planted:
      'log: a new segment begins though the end of the one before is not synced; and commit indexes are written at once, without a sync',
    kind: 'safety',
    edits: [
      inWal('log', 'this.#syncUnsynced((error) => {', '((next) => next(undefined))((error) => {'),
      // This mutant's bug shows only if the log ends in unsynced data, which normally happens only at shutdown. To
      // expose the bug, this second edit makes the member append commit indexes without syncing them.
      inReplica(
        'persistence',
        'this.#lazyHardState = ready.hardState ?? this.#lazyHardState;',
        `const { hardState } = ready;
            if (hardState !== undefined) {
                wal.append({ hardState, entries: [], reset: undefined, mustSync: false }, (error) => {
                    if (error !== undefined)
                        this.#deps.failed(error);
                });
            }`,
      ),
    ],
    test: walTest('wal.slow'),
  },
  {
    bug: 'own',
    name: 'segment-name-not-synced',
    planted: 'log: a prepared segment is used though its name may get lost',
    kind: 'safety',
    edits: [inWal('preparer', '(next) => this.#disk.syncDirectory(WAL_DIRECTORY, next),', '')],
    test: walTest('wal.slow'),
  },
  {
    bug: 'own',
    name: 'released-behind-a-bare-header',
    planted: 'log: the segments before the last one are removed when that has only its header, and no hard state',
    kind: 'safety',
    edits: [inWal('log', 'this.#syncedBytes > SEGMENT_HEADER_BYTES;', 'this.#syncedBytes > 0;')],
    test: walTest('wal.slow'),
  },
  {
    bug: 'own',
    name: 'failed-first-write-refused',
    planted: 'log: a segment whose first write failed, or was torn within its header, is taken for a damaged one',
    kind: 'crash',
    edits: [
      inWal(
        'recovery',
        'if (!isHeaderIntact(this.#platform, first) && this.#isZeroFrom(path, SEGMENT_HEADER_BYTES))',
        'if (sequence < 0)',
      ),
    ],
    test: walTest('wal.slow'),
  },
  {
    bug: 'own',
    name: 'bare-segment-without-hard-state',
    planted:
      'log: the hard state is written at the beginning of a segment only, not behind a header that a crash left alone',
    kind: 'safety',
    edits: [
      inWal(
        'log',
        'if (offset <= SEGMENT_HEADER_BYTES && sequence > 1 && !isReset)',
        'if (offset === 0 && sequence > 1 && !isReset)',
      ),
    ],
    test: walTest('segment-beginning.slow'),
  },
  {
    bug: 'own',
    name: 'torn-tail-not-zeroed',
    planted: "log: what a crash left behind the log's end stays there",
    kind: 'safety',
    edits: [
      inWal(
        'recovery',
        'const bytes = new Uint8Array(dirtyEnd - this.#syncedBytes);',
        'const bytes = new Uint8Array(this.#offset - this.#syncedBytes);',
      ),
    ],
    test: walTest('wal.slow'),
  },
  {
    bug: 'own',
    name: 'write-goes-on-after-a-failed-sync',
    planted: 'log: after a failed write or sync the next one is tried as if nothing had happened',
    kind: 'safety',
    edits: [
      inWal(
        'log',
        'this.#failure ??= error;\n        this.#rejectBatches(batches, error);',
        'this.#succeed(batches);\n        return;',
      ),
    ],
    test: walTest('wal.slow'),
  },
];
