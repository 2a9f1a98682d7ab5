/**
 * Restores a cluster from its continuous backup, at the point of the boot where an empty cluster would be bootstrapped (`restore:
 * 'if-empty'`). A member that has data, or finds a cluster to join, never gets here.
 *
 * Only one member restores, so a cluster cannot start from two different points in time. In a list of bootstrap members that is the first
 * by name. Its state names all listed members as voters, under a new cluster id. The others join with an empty log, and receive the state
 * as a snapshot (listed-start.ts).
 *
 * Reading a bucket can take long. After every wait the boot therefore starts over, and looks for a cluster again.
 */
import type { PeerAddress, Tracer } from '@quorate/io';
import type { Identity } from '@quorate/wal';
import { memberIdText } from '../common/member-id.js';
import type { RecordedMember } from '../members/directory.js';
import type { PeerView } from '../members/peer-view.js';
import { restoredState } from '../state/restore.js';
import type { BackupAnswer, Booting, Consulted, Membership, RecoveredBackup } from './boot-steps.js';
import { CALLER_MS } from './boot-steps.js';
import type { DirectorySeams } from './bootstrap.js';

/** Milliseconds between two queries to the members of the cluster that wrote the backup. */
const FORMER_PAUSE_MS = 1_000;
/**
 * A stalled member of the old cluster can miss a query or drop its connection, so it counts as dead only after several queries with a long
 * timeout.
 */
const FORMER_QUESTIONS = 2;
const FORMER_TIMEOUT_MS = 5_000;

export interface RestoringSeams extends Pick<DirectorySeams, 'platform'> {
  readonly trace: Tracer;
}

/** The cluster that wrote the backup. */
interface Former {
  readonly clusterId: number;
  readonly members: readonly PeerAddress[];
}

export class Restoring {
  readonly #seams: RestoringSeams;
  /** Set while a member of the former cluster responds. */
  #living: Former | undefined;

  constructor(seams: RestoringSeams) {
    this.#seams = seams;
  }

  /** Whether the bucket holds a backup. Returns undefined if the bucket could not be read: the boot must then start over. */
  *hasBackup(): Booting<boolean | undefined> {
    const { kind } = (yield { kind: 'read-backup', isWhole: false }) as BackupAnswer;
    return kind === 'again' ? undefined : kind !== 'empty';
  }

  /**
   * Builds the first state of a new cluster with these voters. `own` is this member's response to its peers in the meantime. Returns
   * undefined if the boot must start over.
   */
  *restore(identity: Identity, members: readonly RecordedMember[], own: PeerView): Booting<Membership | undefined> {
    if (this.#living !== undefined) {
      if ((yield* this.#askFormer(this.#living, own, FORMER_PAUSE_MS)) === undefined) this.#living = undefined;
      return undefined;
    }
    const answer = (yield { kind: 'read-backup', isWhole: true }) as BackupAnswer;
    if (answer.kind !== 'rebuilt') return undefined;
    const { platform, trace } = this.#seams;
    const former = formerOf(answer);
    const living = yield* this.#askFormer(former, own, 0);
    if (living !== undefined) {
      this.#living = former;
      const reason =
        `member ${memberIdText(living.id)} of the cluster that wrote the backup still runs at ${living.address}, and may have newer ` +
        'data. To join that cluster, restart with join addresses (QUORATE_JOIN). If it has lost its majority, see ' +
        'docs/operating/emergencies/lost-majority.md';
      trace.event('waiting-to-restore', { reason });
      return undefined;
    }
    if (members.length === 1 && members[0]?.peerAddress !== '' && (yield* this.#awaitSilence())) return undefined;
    const state = restoredState(platform, answer.state, members, 0);
    const isListed = own.clusterId !== 0;
    return {
      identity: { ...identity, clusterId: answer.newClusterId },
      batch: undefined,
      peers: [],
      isListed,
      restored: { ...answer, state },
    };
  }

  /**
   * Waits while a cluster dials this member, and returns whether one did. A backup that failed before the cluster grew from one member to
   * three does not name the other two.
   */
  *#awaitSilence(): Booting<boolean> {
    const listen = { kind: 'await-caller', forMs: CALLER_MS } as const;
    if ((yield listen) === undefined) return false;
    const reason =
      'a running cluster dials this peer address, and may have newer data than the backup: restart with join addresses, or stop that cluster';
    this.#seams.trace.event('waiting-to-restore', { reason });
    while ((yield listen) !== undefined);
    return true;
  }

  /** Returns a member of the former cluster that responds. The join addresses need not lead to such a member. */
  *#askFormer({ clusterId, members }: Former, own: PeerView, pauseMs: number): Booting<PeerAddress | undefined> {
    const question = { others: members, about: 0, own, timeoutMs: FORMER_TIMEOUT_MS };
    for (let asked = 0; asked < FORMER_QUESTIONS; asked++) {
      const { views } = (yield { kind: 'consult', pauseMs: asked === 0 ? pauseMs : 0, ...question }) as Consulted;
      const living = members.find(
        ({ id }) => views.get(id)?.isMember === true && views.get(id)?.clusterId === clusterId,
      );
      if (living !== undefined) return living;
    }
    return undefined;
  }
}

function formerOf({ clusterId, state }: RecoveredBackup): Former {
  const members = state.directory.list().map(({ id, peerAddress: address }) => ({ id, address }));
  return { clusterId, members: members.filter(({ address }) => address !== '') };
}
