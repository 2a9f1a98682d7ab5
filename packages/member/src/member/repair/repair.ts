/**
 * Repairs a member that differs from the majority, or whose files are damaged, before it boots:
 *
 *   1. record the request, with a new instance id       repair.json
 *   2. the other members replace its id by a learner     start/new-id.ts
 *   3. record the new id                                 repair.json
 *   4. move the log and the snapshots, the identity last to former-data/
 *   5. write an empty log and the new identity
 *   6. record that the repair is over                    repair.json
 *
 * The files stay untouched until step 2 has shown that a majority works without them. Every step may be repeated, and a
 * start after a crash resumes where the record and the identity say. The boot never sees an empty directory, so it
 * cannot bootstrap a cluster or restore a backup. The old id never runs without its files, and the new id never runs
 * before step 6.
 */
import { randomBytes } from 'node:crypto';
import { rm } from 'node:fs/promises';
import { StoreError } from '@quorate/api';
import type { Disk, PeerAddress, Tracer } from '@quorate/io';
import { nodePlatform, systemWallClock } from '@quorate/io/node';
import { FORCED_FILE, FORMER_DATA, initialiseDirectory } from '@quorate/replica';
import type { Transport } from '@quorate/transport/tcp';
import {
  FORMER_IDENTITY_FILE,
  IDENTITY_FILE,
  type Identity,
  readIdentity,
  SNAPSHOT_DIRECTORY,
  WAL_DIRECTORY,
} from '@quorate/wal';
import type { MemberSettings } from '../arguments/options.js';
import { awaitDiskOperation, unusableDirectoryError } from '../interface/data-directory.js';
import { DAMAGE_ADVICE, isDamage } from '../interface/member-errors.js';
import { askForNewId, NO_OTHER_MEMBER } from '../start/new-id.js';
import { absolutePath } from '../start/open-directory.js';
import {
  type DirectoryOwner,
  type PendingRepair,
  REPAIR_FILE,
  type RepairRecord,
  readableBytes,
  readPeers,
  readRepairs,
  writeRepairs,
} from './records.js';

/** Minimum time between two repairs of one member. A machine that goes on corrupting data needs an operator. */
const REPAIR_PAUSE_MS = 24 * 3_600_000;

export interface RepairOptions extends MemberSettings {
  readonly disk: Disk;
  readonly transport: Transport;
  readonly trace: Tracer;
}

/** Calls `boot` on a data directory that can be trusted, and repairs the directory first if necessary. */
export async function withRepair<Booted extends { readonly peers: readonly PeerAddress[] }>(
  options: RepairOptions,
  boot: () => Promise<Booted>,
): Promise<Booted> {
  const repair = new Repair(options);
  await repair.resume();
  const booted = await boot().catch(async (error: unknown) => {
    if (!isDamage(error)) throw error;
    await repair.repairDamage(error);
    return await boot();
  });
  return repair.peers === undefined ? booted : { ...booted, peers: repair.peers };
}

/** Records that the member must be repaired at its next start. */
export function requestRepair(disk: Disk, owner: DirectoryOwner, reason: string): Promise<void> {
  const record = readRepairs(disk);
  const pending = pendingOf(record, owner, 'differs', reason);
  return awaitDiskOperation((next) => writeRepairs(disk, { ...record, pending }, next));
}

/** An earlier request for the same id may have been granted, so its instance id stays. */
function pendingOf(
  record: RepairRecord,
  owner: DirectoryOwner,
  cause: PendingRepair['cause'],
  reason: string,
): PendingRepair {
  const { clusterId, memberId, name } = owner;
  const earlier = record.pending?.memberId === memberId ? record.pending.instance : undefined;
  return { clusterId, memberId, name, cause, reason, instance: earlier ?? randomBytes(16).toString('hex') };
}

class Repair {
  /** The other members as the cluster has just listed them. The new log is empty, and names none. */
  peers: readonly PeerAddress[] | undefined;
  readonly #options: RepairOptions;
  readonly #disk: Disk;
  #record: RepairRecord;

  constructor(options: RepairOptions) {
    this.#options = options;
    this.#disk = options.disk;
    this.#record = readRepairs(options.disk);
  }

  /** Continues a repair that was requested or interrupted before this start. */
  async resume(): Promise<void> {
    const { pending } = this.#record;
    if (pending?.name !== this.#options.name) return;

    const identity = this.#identity();
    const isPending = identity === undefined || identity.memberId === pending.memberId;
    if (pending.newId !== undefined) {
      if (isPending) await this.#reinitialiseDirectory(pending, pending.newId);
      if (isPending || identity.memberId === pending.newId) await this.#finish(pending, pending.newId);
      return;
    }

    if (this.#isForced) await this.#save({ pending: undefined });
    else if (pending.cause === 'differs' && this.#options.repair && isPending && this.#has(IDENTITY_FILE)) {
      const refusal = await this.#run(pending, Number.POSITIVE_INFINITY);
      if (refusal === undefined) return;
      throw new StoreError('corrupt', 'rejected', `${pending.reason}; it is not repaired, because ${refusal}`);
    }
  }

  /** Repairs damaged files. Throws if the member has to refuse its start instead. */
  async repairDamage(damage: Error): Promise<void> {
    const { repair, peer, name, requestTimeoutMs } = this.#options;
    const owner = this.#identity() ?? readPeers(this.#disk);
    if (!repair || peer === undefined || this.#isForced || owner?.name !== name || owner.memberId === 0) throw damage;
    const refusal = await this.#run(pendingOf(this.#record, owner, 'damaged', damage.message), requestTimeoutMs);
    if (refusal === NO_OTHER_MEMBER.message) throw damage;
    if (refusal !== undefined) {
      throw unusableDirectoryError(damage, `${DAMAGE_ADVICE}. No automatic repair is possible because ${refusal}`);
    }
  }

  /** Returns the reason why the member is not repaired, if any. */
  async #run(pending: PendingRepair, retryForMs: number): Promise<string | undefined> {
    const { repairedAtMs } = this.#record;
    // The clock may have been set back since.
    if (Math.abs(systemWallClock.dateMs() - repairedAtMs) < REPAIR_PAUSE_MS) {
      return (
        `it was repaired at ${new Date(repairedAtMs).toISOString()}, less than a day ago: check this machine's memory and disk. ` +
        `To allow another repair now, delete ${REPAIR_FILE} in the data directory`
      );
    }

    const recorded = readPeers(this.#disk);
    const peers = recorded?.clusterId === pending.clusterId ? recorded.peers : [];
    const result = await askForNewId(pending, {
      ...this.#options,
      addresses: peers.map(({ address }) => address),
      retryForMs,
      beforeRequest: async () => {
        this.#options.trace.event('repair-begun', { reason: pending.reason });
        await this.#save({ pending });
      },
    });

    if (!result.ok && result.code === 'removed') {
      throw new StoreError('removed', 'rejected', `${result.message}; in addition, ${pending.reason}`);
    }
    if (!result.ok) return result.message;

    const { memberId: newId, members } = result.value;
    this.peers = members.filter(({ id }) => id !== newId).map(({ id, peerAddress: address }) => ({ id, address }));
    // Delete the previous repair's files now: after the next write, the folder may hold files of this repair.
    await rm(this.#formerDataPath, { recursive: true, force: true });
    await this.#save({ pending: { ...pending, newId } });
    await this.#reinitialiseDirectory(pending, newId);
    await this.#finish(pending, newId);
    return undefined;
  }

  async #reinitialiseDirectory({ clusterId, name, instance }: PendingRepair, memberId: number): Promise<void> {
    const disk = this.#disk;
    // Once the identity has moved, a log in the data directory is the beginning of the new one.
    if (this.#has(IDENTITY_FILE)) await this.#setAside();
    const identity = { clusterId, memberId, name, instance };
    const { segmentBytes } = this.#options;
    await awaitDiskOperation((next) =>
      initialiseDirectory({ disk, platform: nodePlatform }, identity, segmentBytes, undefined, next),
    );
  }

  async #setAside(): Promise<void> {
    const disk = this.#disk;
    await awaitDiskOperation((next) => disk.makeDirectory(FORMER_DATA, next));
    for (const name of [SNAPSHOT_DIRECTORY, WAL_DIRECTORY]) {
      if (this.#has(name)) await awaitDiskOperation((next) => disk.rename(name, `${FORMER_DATA}/${name}`, next));
    }

    // With a copy of the identity, the folder is a whole data directory.
    const copy = `${FORMER_DATA}/${IDENTITY_FILE}`;
    const bytes = readableBytes(disk, IDENTITY_FILE);
    if (bytes !== undefined) {
      await awaitDiskOperation((next) => disk.create(copy, 0, next));
      await awaitDiskOperation((next) => disk.writeSynced(copy, 0, [bytes], next));
    }
    await awaitDiskOperation((next) => disk.syncDirectory(FORMER_DATA, next));
    await awaitDiskOperation((next) => disk.syncDirectory('', next));

    // The former identity forbids a bootstrap even if the record of this repair gets lost [M9].
    await awaitDiskOperation((next) => disk.rename(IDENTITY_FILE, FORMER_IDENTITY_FILE, next));
    await awaitDiskOperation((next) => disk.syncDirectory('', next));
  }

  async #finish({ memberId: formerId }: PendingRepair, id: number): Promise<void> {
    await this.#save({ repairs: this.#record.repairs + 1, repairedAtMs: systemWallClock.dateMs(), pending: undefined });
    this.#options.trace.event('repair-set-aside', { kept: this.#formerDataPath, formerId, id });
  }

  async #save(change: Partial<RepairRecord>): Promise<void> {
    this.#record = { ...this.#record, ...change };
    await awaitDiskOperation((next) => writeRepairs(this.#disk, this.#record, next));
  }

  /** Undefined if the identity is missing or damaged. */
  #identity(): Identity | undefined {
    try {
      return readIdentity(this.#disk, nodePlatform);
    } catch (error) {
      if (isDamage(error)) return undefined;
      throw error;
    }
  }

  /**
   * True if this start makes the member the only one of its cluster. The operator then wants this data, whatever its
   * state.
   */
  get #isForced(): boolean {
    return this.#options.forceNewCluster === true && !this.#has(FORCED_FILE);
  }

  get #formerDataPath(): string {
    return `${absolutePath(this.#options.dir)}/${FORMER_DATA}`;
  }

  #has(name: string): boolean {
    return this.#disk.list('').includes(name);
  }
}
