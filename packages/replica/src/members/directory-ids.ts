/**
 * Distinguishes two log histories that have the same cluster id and member ids [M9].
 *
 * Members of a static cluster derive their ids from their list, so that they agree without talking to each other. The
 * ids repeat if a majority loses its disks and bootstraps again, or if one backup is restored twice. The two logs then
 * have different entries at the same index and term, which Raft cannot notice.
 *
 * Each data directory has a random instance id, whose short form is its directory id (the field `mark`). Members that
 * know different directory ids for one member id belong to different histories, and refuse each other. Two such logs
 * always have a member id in common:
 *
 * 1. The first leader's first entry records the directory ids of the voters that it has met. These include the majority
 *    that elected it.
 * 2. Only the bootstrap entries precede that entry, and they are equal in both logs. Snapshots keep the record, also
 *    after removals.
 * 3. Two majorities of one list share a member. If that member has kept its data directory, the two elections are part
 *    of one history.
 *
 * A directory id is a fact about a data directory, whether or not its entry is ever committed. So two first leaders of
 * one history never disagree, which two random ids of the log would.
 *
 * A restored cluster also has a directory id for its backup (BACKUP_ID), which the first leader records too.
 *
 * A history can also fork later, through `--force-new-cluster`, and an early log may lack the
 * record. isForked() compares the member lists for these cases. A forced cluster also has a directory id of its own
 * (FORCED_ID), because the lists show no fork if the old cluster has replaced the same members that the force has
 * removed.
 *
 * The network compares directory ids before it delivers a frame (transport/src/tcp/network.ts).
 */
import type { ConfigState, MemberId, Message } from '@quorate/raft';
import { type DirectoryId, type HistoryChecker, isOtherHistory } from '@quorate/transport/wire';
import { isPublication } from '../common/log-entries.js';
import { directoryIdOf, encodePublication, type MemberList } from './member-list.js';
import { type RaftLogView, unappliedPublications } from './peer-view.js';

/** Start of the instance id of a restored data directory. */
export const RESTORED_PREFIX = 'restored-';
/**
 * Pseudo member id whose directory id identifies a restored cluster's backup, so that members restored from different
 * backups refuse each other.
 */
const BACKUP_ID = 0;
/**
 * Pseudo member id that a member lists once it has applied a removal by `--force-new-cluster`. No real member gets this
 * id.
 */
const FORCED_ID = Number.MAX_SAFE_INTEGER;

/**
 * Builds a restored data directory's instance id from two hexadecimal numbers: a digest that names the backup, and a
 * random one.
 */
export function restoredInstance(backup: string, random: string): string {
  return `${RESTORED_PREFIX}${backup}-${random}`;
}

interface OwnIdentity {
  readonly memberId: MemberId;
  /** Random id of this member's data directory. */
  readonly instance?: string | undefined;
  /** The data directory's id, if the member's id came from a list. */
  readonly directoryOfGivenId?: string | undefined;
}

interface AppliedState {
  readonly appliedIndex: number;
  readonly config: ConfigState;
  readonly memberList: MemberList;
}

interface ReplicaView {
  readonly state: AppliedState;
  readonly raft: RaftLogView;
}

export class DirectoryIdTracker implements HistoryChecker {
  readonly #self: MemberId;
  readonly #ownDirectoryId: number | undefined;
  readonly #backupId: number | undefined;
  readonly #replica: ReplicaView;
  #directoryIds: readonly DirectoryId[] = [];
  #isStale = true;

  constructor({ memberId, instance = '', directoryOfGivenId }: OwnIdentity, knowledge: ReplicaView) {
    this.#self = memberId;
    // A member that got a random id by joining needs no directory id, and its `join` callback may have registered
    // another instance id.
    this.#ownDirectoryId = directoryIdOf(instance.startsWith(RESTORED_PREFIX) ? instance : directoryOfGivenId);
    this.#backupId = directoryIdOf(/^restored-(\w+)-/.exec(instance)?.[1]);
    this.#replica = knowledge;
  }

  get marks(): readonly DirectoryId[] {
    if (!this.#isStale) return this.#directoryIds;
    this.#isStale = false;
    const marks = this.#collectIds(this.#replica.state);
    if (!areAlike(marks, this.#directoryIds)) this.#directoryIds = marks;
    return this.#directoryIds;
  }

  /** Call this when the member list may have changed. */
  changed(): void {
    this.#isStale = true;
  }

  /** Call this with each message that Raft receives. */
  received(message: Message): void {
    if (message.type !== 'append') return;
    for (const { data } of message.entries) if (isPublication(data)) this.#isStale = true;
  }

  /**
   * Returns the first entry of this member's term as leader, or undefined if the log needs no record of its first
   * voters. `met` has the directory id from each peer's handshake.
   */
  firstEntry(met: ReadonlyMap<MemberId, number | undefined>): Uint8Array | undefined {
    const { state, raft } = this.#replica;
    if (this.#ownDirectoryId === undefined || state.memberList.firstVoters.length > 0) return undefined;
    if (unappliedPublications(raft).some(({ firstVoters }) => firstVoters !== undefined)) return undefined;
    const known = new Map([...met, ...this.marks.map(({ id, mark }) => [id, mark] as const)]);
    this.changed();
    const ids = [...(known.has(BACKUP_ID) ? [BACKUP_ID] : []), ...state.config.voters];
    return encodePublication({ id: 0, firstVoters: ids.map((id) => ({ id, mark: known.get(id) })) });
  }

  /**
   * Whether the peer's log has forked from this member's. Within one history, one member's applied entries are a prefix
   * of the other's. A peer cannot be both ahead of this member (it lists a data directory that this member has never
   * listed) and behind it.
   */
  isForked(theirs: readonly DirectoryId[]): boolean {
    const { memberList, appliedIndex } = this.#replica.state;
    const listed = theirs.filter(({ listedAt }) => listedAt !== undefined);
    const isAhead = listed.some(({ id }) => !memberList.isRemoved(id) && (memberList.get(id)?.instance ?? '') === '');
    if (!isAhead) return false;
    if (memberList.wasForced && !theirs.some(({ id }) => id === FORCED_ID)) return true;
    return listed.some(({ id, listedAt = 0 }) => listedAt <= appliedIndex || memberList.isRemoved(id));
  }

  /**
   * Whether a received snapshot belongs to another history than the entries that this member has stored in the
   * meantime.
   */
  contradicts(snapshot: AppliedState): boolean {
    const theirs = [...snapshot.memberList.firstVoters, ...listedDirectoryIds(snapshot)];
    // A snapshot that names another directory for this member makes the member stop (stop-conditions.ts).
    const others = this.marks.filter(({ id }) => id !== this.#self);
    return isOtherHistory(others, withKnownId(new Map(theirs.map((one) => [one.id, one])).values()));
  }

  /**
   * Collects all known directory ids. Unapplied entries count, because the commit index may be stale after a restart.
   */
  #collectIds(state: AppliedState): readonly DirectoryId[] {
    const unapplied = unappliedPublications(this.#replica.raft);
    // A later source replaces a directory id but keeps its position. The first voters come early, because a handshake
    // carries only a few ids.
    const sources = [
      { id: this.#self, mark: this.#ownDirectoryId },
      { id: BACKUP_ID, mark: this.#backupId },
      { id: FORCED_ID, mark: state.memberList.wasForced ? 0 : undefined },
      ...state.memberList.firstVoters,
      ...unapplied.flatMap(({ firstVoters = [] }) => firstVoters),
      ...unapplied.map(({ id, instance }) => ({ id, mark: directoryIdOf(instance) })).toReversed(),
      ...listedDirectoryIds(state),
    ];

    const marks = new Map<MemberId, DirectoryId>();
    for (const known of withKnownId(sources)) {
      if (known.id !== this.#self || known.mark === (this.#ownDirectoryId ?? known.mark)) marks.set(known.id, known);
    }
    return [...marks.values()];
  }
}

type OptionalDirectoryId = Omit<DirectoryId, 'mark'> & { readonly mark?: number | undefined };

function listedDirectoryIds({ memberList, appliedIndex }: AppliedState): readonly DirectoryId[] {
  return withKnownId(
    memberList.list().map(({ id, instance }) => ({ id, mark: directoryIdOf(instance), listedAt: appliedIndex })),
  );
}

function withKnownId(marks: Iterable<OptionalDirectoryId>): readonly DirectoryId[] {
  return [...marks].filter((one): one is DirectoryId => one.mark !== undefined);
}

/** Whether the lists differ at most in the index at which their members were listed. */
function areAlike(one: readonly DirectoryId[], other: readonly DirectoryId[]): boolean {
  return comparableText(one) === comparableText(other);
}

function comparableText(marks: readonly DirectoryId[]): string {
  return marks.map(({ id, mark, listedAt }) => `${id} ${mark} ${listedAt === undefined}`).join(',');
}
