/**
 * The member list: the members' names and addresses, and the ids of all removed members. It is part of the replicated
 * state.
 *
 * A configuration change adds a member's record, and `publish` entries update the addresses. A departing member must
 * stay reachable during joint consensus, so its record is deleted only after the joint configuration ends.
 *
 * Removed ids are kept forever, so that a removed member is refused if it restarts from its old data directory [B12]
 * [B35].
 */
import { type ConfigChange, type ConfigState, configMembers, type MemberId } from '@quorate/raft';
import { SINCE } from '@quorate/state-machine/model/features';
import {
  areTexts,
  hasShape,
  isFlag,
  isInteger,
  isText,
  type JsonCheck,
  type JsonShape,
  parseWithShape,
  tryParseJson,
} from '../common/json-shape.js';
import { encodeJsonEntry, jsonOfEntry } from '../common/log-entries.js';
import { type CheckRecord, restrictToConfig } from './check-record.js';
import {
  type ForcedStart,
  type ForcedStartRecord,
  isForcedStart,
  storedForcedStarts,
  withForcedStart,
} from './forced-starts.js';
import type { OriginStamp } from './origin.js';
import { urlsOf } from './peer-urls.js';
import {
  type BackupDirectory,
  type Branch,
  isBackupDirectory,
  isTimeline,
  type Timeline,
  withBackupDirectory,
} from './timeline.js';

/**
 * Maximum length of a member name. The name must fit in a 64 KiB file as JSON, which takes up to six bytes per
 * character.
 */
export const NAME_CHARS_MAX = 10_000;
/**
 * Size in bytes at which the encoded member list is full: the leader then accepts no more members or peer URLs. The
 * limit keeps the list well within the 16 MiB that snapshots and membership queries allow for it.
 */
export const MEMBER_LIST_FULL_BYTES: number = 1024 * 1024;

export interface ListedMember {
  readonly id: MemberId;
  readonly name: string;
  /** host:port of the Raft transport, to which other members connect. */
  readonly peerAddress: string;
  /** host:port of the HTTP interface; '' until the member has published it. */
  readonly clientAddress: string;
  /**
   * Random id of the member's data directory. It is initially empty for a member that was added by a static member list
   * or by `member add`. Such a member publishes the id itself later.
   */
  readonly instance: string;
  readonly promoteWhenCaughtUp: boolean;
  /** Peer URLs as configured, for example `http://10.0.0.1:2380`. Never empty. */
  readonly peerUrls: readonly string[];
  /** Client URLs. Empty until the member first starts and publishes them. */
  readonly clientUrls: readonly string[];
}

/**
 * A member as stored in the log or a snapshot. The URLs are optional, because a stored member may have only addresses.
 */
export type RecordedMember = Omit<ListedMember, 'peerUrls' | 'clientUrls'> &
  Partial<Pick<ListedMember, 'peerUrls' | 'clientUrls'>>;

/**
 * A voter at the time of a log's first leader. `mark` is the short id of its data directory, and is absent if that
 * leader had not met the voter.
 */
export interface FirstVoter {
  readonly id: MemberId;
  readonly mark?: number | undefined;
}

const DIRECTORY_ID_DIGITS = 8;

/** Shortens a data directory's instance id to 32 bits. Returns undefined for an empty id. */
export function directoryIdOf(instance: string = ''): number | undefined {
  return instance === '' ? undefined : Number.parseInt(instance.slice(-DIRECTORY_ID_DIGITS), 16) >>> 0;
}

/**
 * An update to a member's name and addresses, sent by that member or (for peer URLs) by an operator. Absent fields stay
 * unchanged.
 */
export interface Publication {
  readonly id: MemberId;
  readonly name?: string;
  readonly peerAddress?: string;
  readonly clientAddress?: string;
  readonly peerUrls?: readonly string[];
  readonly clientUrls?: readonly string[];
  /** Instance id of the sender's data directory. Set only if the member id was preassigned. */
  readonly instance?: string;
  /** Set only in a leader's first entry (directory-ids.ts), which has the id 0. */
  readonly firstVoters?: readonly FirstVoter[];
  /**
   * Set only in the entry that begins a timeline (timeline.ts). That entry has the id 0, and needs cluster version 6.
   */
  readonly timeline?: Timeline;
  /** A directory that backups were uploaded to. Set only in an entry with the id 0, from cluster version 7 on. */
  readonly place?: BackupDirectory;
}

const FIRST_VOTER: JsonShape<FirstVoter> = { id: isInteger, mark: [(value) => value === (value as number) >>> 0] };

export const PUBLICATION: JsonShape<Publication> = {
  id: isInteger,
  name: [isText],
  peerAddress: [isText],
  clientAddress: [isText],
  peerUrls: [areTexts],
  clientUrls: [areTexts],
  instance: [isText],
  firstVoters: [(value) => Array.isArray(value) && value.every((voter) => hasShape(voter, FIRST_VOTER))],
  timeline: [isTimeline],
  place: [isBackupDirectory],
};

const RECORDED_MEMBER_SHAPE: JsonShape<RecordedMember> = {
  id: isInteger,
  name: isText,
  peerAddress: isText,
  clientAddress: [isText],
  instance: [isText],
  promoteWhenCaughtUp: [isFlag],
  peerUrls: [areTexts],
  clientUrls: [areTexts],
};

export const areMembers: JsonCheck = (value) =>
  Array.isArray(value) && value.every((member) => hasShape(member, RECORDED_MEMBER_SHAPE));

interface MemberListRecord {
  readonly check?: CheckRecord | undefined;
  readonly members: readonly RecordedMember[];
  readonly removed: readonly MemberId[];
  /** True if `--force-new-cluster` was used (see MemberList.wasForced). Omitted when false. */
  readonly severed?: true;
  /** Past uses of `--force-new-cluster`. Omitted when empty. */
  readonly forces?: readonly ForcedStartRecord[] | undefined;
  /** The removed members that may not rejoin by themselves. Omitted when empty. */
  readonly barred?: readonly MemberId[];
  /** The voters that the first leader recorded. Omitted when empty. */
  readonly firstVoters?: readonly FirstVoter[];
  readonly timeline?: Timeline | undefined;
  /** The point at which this cluster left its former backup timeline. Present only until it has a new timeline. */
  readonly branch?: Branch | undefined;
  /** The directories that backups were uploaded to. Omitted when empty. */
  readonly places?: readonly BackupDirectory[] | undefined;
  /** Present only in a snapshot that a member has taken or sent. It describes that member, and is not replicated. */
  readonly origin?: OriginStamp | undefined;
}

/**
 * The `context` of a configuration change made by `--force-new-cluster` (force-new-cluster.ts) at cluster versions
 * below SINCE.barredMembers.
 */
export const FORCED_REMOVAL_CONTEXT: Uint8Array = encodeMembers([]);

export interface Removal {
  /** True if the member may not rejoin by itself. */
  readonly barred: boolean;
  /** True if `--force-new-cluster` removes the member. */
  readonly severed: boolean;
  readonly forcing?: ForcedStart | undefined;
}

/** Encodes the `context` of a configuration change that removes a member. */
export function removalContext(removal: Removal, clusterVersion: number): Uint8Array {
  if (removal.barred && clusterVersion >= SINCE.barredMembers) return new TextEncoder().encode(JSON.stringify(removal));
  return removal.severed ? FORCED_REMOVAL_CONTEXT : new Uint8Array(0);
}

export function encodeMembers(members: readonly RecordedMember[]): Uint8Array {
  return new TextEncoder().encode(JSON.stringify(members));
}

export function encodePublication(publication: Publication): Uint8Array {
  return encodeJsonEntry('publication', publication);
}

/** Returns undefined for a malformed entry, which all members then ignore. */
export function decodePublication(data: Uint8Array): Publication | undefined {
  return parseWithShape(jsonOfEntry('publication', data), PUBLICATION);
}

export class MemberList {
  readonly #members = new Map<MemberId, ListedMember>();
  readonly #removed = new Set<MemberId>();
  readonly #barred = new Set<MemberId>();
  #check: CheckRecord | undefined;
  #wasForced = false;
  #forcedStarts: readonly ForcedStartRecord[] = [];
  #firstVoters: readonly FirstVoter[] = [];
  #timeline: Timeline | undefined;
  #branch: Branch | undefined;
  #backupDirectories: readonly BackupDirectory[] = [];
  #originStamp: unknown;
  /** Cached results of encode() and list(), which are called often. Cleared on every change. */
  #encoded: Uint8Array | undefined;
  #listed: readonly ListedMember[] | undefined;

  /** Returns the members, sorted by id. */
  list(): readonly ListedMember[] {
    this.#listed ??= [...this.#members.values()].toSorted((a, b) => a.id - b.id);
    return this.#listed;
  }

  get(id: MemberId): ListedMember | undefined {
    return this.#members.get(id);
  }

  byName(name: string): ListedMember | undefined {
    return this.list().find((member) => member.name === name);
  }

  byPeerAddress(address: string): ListedMember | undefined {
    return this.list().find((member) => member.peerAddress === address);
  }

  /** Finds a member that has one of these peer URLs. `except` is the id of a member to skip. */
  byPeerUrls(urls: readonly string[], except: MemberId = 0): ListedMember | undefined {
    return this.list().find((member) => member.id !== except && member.peerUrls.some((url) => urls.includes(url)));
  }

  isRemoved(id: MemberId): boolean {
    return this.#removed.has(id);
  }

  /** Returns the ids in ascending order. */
  removedIds(): readonly MemberId[] {
    return [...this.#removed].toSorted((a, b) => a - b);
  }

  /** The latest comparison of the members' states (check-record.ts). */
  get check(): CheckRecord | undefined {
    return this.#check;
  }

  /** True if a majority has found the member's state to differ. */
  differs(id: MemberId): boolean {
    return this.#check?.differing.includes(id) === true;
  }

  applyCheck(record: CheckRecord, config: ConfigState): void {
    this.#check = restrictToConfig(record, config, (id) => this.#members.has(id));
    this.#clearCaches();
  }

  /** True if the member was removed and may not rejoin by itself. */
  isBarred(id: MemberId): boolean {
    return this.#barred.has(id);
  }

  /**
   * True if `--force-new-cluster` has removed the other members (force-new-cluster.ts). They may still be running with
   * the same cluster id.
   */
  get wasForced(): boolean {
    return this.#wasForced;
  }

  /** Past uses of `--force-new-cluster`, oldest first. */
  get forces(): readonly ForcedStartRecord[] {
    return this.#forcedStarts;
  }

  /** The voters that the first leader has recorded. The list outlives their removal, and so do their directory ids. */
  get firstVoters(): readonly FirstVoter[] {
    return this.#firstVoters;
  }

  /** The history that backups are written to. Undefined until a leader with backup settings has generated its id. */
  get timeline(): Timeline | undefined {
    return this.#timeline;
  }

  get places(): readonly BackupDirectory[] {
    return this.#backupDirectories;
  }

  /**
   * Whether the latest check found no majority for this member's hash, and a different hash at a current member.
   * Removed members do not count, because a member that was forced to continue alone is never checked again.
   */
  isContradicted(id: MemberId): boolean {
    const members = this.check?.members ?? [];
    const own = members.find((member) => member.id === id);
    if (own?.result !== 'different') return false;
    return members.some(
      ({ id: other, hash }) => hash !== undefined && hash !== own.hash && this.get(other) !== undefined,
    );
  }

  /** The origin recorded in the snapshot that this list was decoded from, if any (origin.ts). */
  get originStamp(): unknown {
    return this.#originStamp;
  }

  /** Returns the branch point for a new backup timeline that continues this one after the entry at `index`. */
  branchAt(index: number): Branch | undefined {
    return this.#timeline === undefined ? this.#branch : { id: this.#timeline.id, index };
  }

  /**
   * Applies the configuration change at `index`, which has just taken effect. `config` is the resulting configuration.
   */
  applyConfigChange(change: ConfigChange, config: ConfigState, index = 1): void {
    this.#clearCaches();
    const added = change.context.length === 0 ? undefined : decodeMembers(change.context);
    const removal = parseWithShape<Removal>(change.context, {
      barred: isFlag,
      severed: isFlag,
      forcing: [isForcedStart],
    });

    if (removal?.forcing !== undefined) {
      this.#forcedStarts = withForcedStart(this.#forcedStarts, removal.forcing, index);
    }
    if (added?.length === 0 || removal?.severed === true) {
      this.#wasForced = true;
      this.#branch = this.branchAt(index - 1);
      this.#timeline = undefined;
    }

    const present = new Set(configMembers(config));
    for (const member of added ?? []) {
      if (present.has(member.id)) this.#members.set(member.id, member);
    }

    for (const { type, member: id } of change.changes) {
      const member = this.#members.get(id);
      if (type === 'remove' && removal?.barred === true) this.#barred.add(id);
      if (type === 'add-voter' && member?.promoteWhenCaughtUp === true) {
        this.#members.set(id, { ...member, promoteWhenCaughtUp: false });
      }
    }

    for (const { id, instance } of this.#members.values()) {
      if (present.has(id)) continue;
      const mark = directoryIdOf(instance);
      if (mark !== undefined) this.#firstVoters = this.#firstVoters.map((one) => (one.id === id ? { id, mark } : one));
      this.#members.delete(id);
      this.#removed.add(id);
    }

    if (this.#check !== undefined) this.applyCheck(this.#check, config);
  }

  /**
   * Updates a member's name and addresses, unless the member has been removed. Ignores peer URLs that another member
   * now uses.
   *
   * An update may carry the id of the member's data directory (`instance`). The first such update binds the member id
   * to that data directory.
   */
  applyPublication(publication: Publication): void {
    if (publication.timeline !== undefined) {
      this.#beginTimeline(publication.timeline);
      return;
    }

    if (publication.place !== undefined) {
      this.#backupDirectories = withBackupDirectory(this.#backupDirectories, publication.place);
      this.#clearCaches();
      return;
    }

    if (publication.firstVoters !== undefined) {
      if (this.#firstVoters.length === 0) this.#firstVoters = publication.firstVoters;
      this.#clearCaches();
      return;
    }

    const member = this.#members.get(publication.id);
    if (member === undefined) return;
    // Ignore the update if this member id is already bound to a different data directory.
    if (publication.instance !== undefined && member.instance !== '' && publication.instance !== member.instance) {
      return;
    }

    const { peerAddress, clientAddress, ...rest } = publication;
    const peerUrls = rest.peerUrls ?? (peerAddress === undefined ? member.peerUrls : urlsOf(peerAddress));
    const clientUrls = rest.clientUrls ?? (clientAddress === undefined ? member.clientUrls : urlsOf(clientAddress));
    const next = { ...member, ...publication, peerUrls, clientUrls };
    const isTaken = rest.peerUrls !== undefined && this.byPeerUrls(peerUrls, member.id) !== undefined;

    this.#clearCaches();
    this.#members.set(
      member.id,
      isTaken ? { ...next, peerAddress: member.peerAddress, peerUrls: member.peerUrls } : next,
    );
  }

  /** Two leaders may each have proposed a timeline. The second proposal names an outdated parent, and is ignored. */
  #beginTimeline(timeline: Timeline): void {
    if (timeline.parent?.id !== (this.#timeline ?? this.#branch)?.id) return;
    this.#timeline = timeline;
    this.#branch = undefined;
    this.#clearCaches();
  }

  #clearCaches(): void {
    this.#encoded = undefined;
    this.#listed = undefined;
  }

  /** The caller must not change the bytes. */
  encode(origin?: OriginStamp): Uint8Array {
    if (origin !== undefined) return this.#encode(origin);
    this.#encoded ??= this.#encode();
    return this.#encoded;
  }

  #encode(origin?: OriginStamp): Uint8Array {
    const removed = this.removedIds();
    const barred = removed.filter((id) => this.#barred.has(id));
    const record: MemberListRecord = {
      members: this.list(),
      removed,
      check: this.#check,
      ...(this.#wasForced ? { severed: true } : {}),
      forces: storedForcedStarts(this.#forcedStarts),
      ...(barred.length > 0 ? { barred } : {}),
      ...(this.#firstVoters.length > 0 ? { firstVoters: this.#firstVoters } : {}),
      timeline: this.#timeline,
      branch: this.#branch,
      places: this.#backupDirectories.length > 0 ? this.#backupDirectories : undefined,
      origin,
    };
    return new TextEncoder().encode(JSON.stringify(record));
  }

  static decode(bytes: Uint8Array): MemberList {
    return MemberList.#of(JSON.parse(new TextDecoder().decode(bytes)) as MemberListRecord);
  }

  /** The member list of a cluster with these members that is restored from this one's state at `index`. */
  restored(members: readonly RecordedMember[], index: number): MemberList {
    return MemberList.of(members, this.branchAt(index), this.#backupDirectories);
  }

  /**
   * The member list of a new cluster. A restored cluster inherits its branch point and its backup directories from the
   * backup.
   */
  static of(members: readonly RecordedMember[], branch?: Branch, places?: readonly BackupDirectory[]): MemberList {
    return MemberList.#of({ members, removed: [], branch, places });
  }

  static #of(record: MemberListRecord): MemberList {
    const memberList = new MemberList();
    for (const member of record.members) memberList.#members.set(member.id, withDefaults(member));
    for (const id of record.removed) memberList.#removed.add(id);
    for (const id of record.barred ?? []) memberList.#barred.add(id);
    memberList.#check = record.check;
    memberList.#wasForced = record.severed === true;
    memberList.#forcedStarts = record.forces ?? [];
    memberList.#firstVoters = record.firstVoters ?? [];
    memberList.#timeline = record.timeline;
    memberList.#branch = record.branch;
    memberList.#backupDirectories = record.places ?? [];
    memberList.#originStamp = record.origin;
    return memberList;
  }
}

/** Returns undefined if the member list is malformed. Every member ignores such a list. */
function decodeMembers(bytes: Uint8Array): readonly ListedMember[] | undefined {
  const members = tryParseJson(bytes);
  return areMembers(members) ? (members as readonly RecordedMember[]).map(withDefaults) : undefined;
}

function withDefaults(member: RecordedMember): ListedMember {
  const { clientAddress = '', instance = '', promoteWhenCaughtUp = false } = member as Partial<RecordedMember>;
  const { peerUrls = urlsOf(member.peerAddress), clientUrls = urlsOf(clientAddress) } = member;
  return { ...member, clientAddress, instance, promoteWhenCaughtUp, peerUrls, clientUrls };
}
