/**
 * Reads a running member's files from time to time. A member reads them only at a start otherwise, and damage would show when the files are
 * needed, perhaps at several members at once.
 *
 * The state is still in memory, so the member needs no other to repair its files: it moves on to a new segment if the current one is
 * damaged, and takes a snapshot. That snapshot replaces the old one, and lets the log drop the damaged segments.
 */

import { readdir } from 'node:fs';
import { backoffMs } from '@quorate/api/common/backoff';
import { nodePlatform } from '../../adapters/system/platform.js';
import { systemCalendar } from '../../adapters/system/system.js';
import { forget, later } from '../../adapters/system/timers.js';
import type { Replica } from '../../core/replica.js';
import { isFormerState } from '../../core/snapshots/former-state.js';
import { type Disk, DiskError, type Tracer } from '../../seams/index.js';
import { WalError } from '../../wal/format/errors.js';
import { IDENTITY_FILE, type Identity, readIdentity, writeIdentity } from '../../wal/identity.js';
import { done } from '../interface/data-directory.js';
import type { FileMetrics } from '../interface/files.js';
import { isDamage } from '../interface/member-errors.js';
import { absolute } from '../start/open-directory.js';
import { FileVerifier } from './file-verifier.js';
import { readRepairs } from './records.js';

/** Rate of reading: 16 MiB per second. */
const BYTES_PER_MS = (16 * 1024 * 1024) / 1000;
/** Milliseconds between two looks at a repair. The pause doubles, because each look may start a snapshot. */
const LOOK_MS = 50;
const LOOK_MS_MAX = 60_000;

export interface FileCheckOptions extends Identity {
  readonly dir: string;
  readonly fileCheckMs: number;
  readonly trace: Tracer;
  readonly faulted: (error: unknown) => void;
}

/** A file that the member would need at a start. */
interface Needed {
  readonly file: string;
  verify(): Promise<void> | void;
  /** False once a start would no longer read the bytes that were verified. */
  isNeeded(): boolean;
  /** Takes a step towards making those bytes unnecessary. */
  replace(): Promise<void> | void;
}

export class FileCheck {
  readonly #replica: Replica;
  readonly #disk: Disk;
  readonly #options: FileCheckOptions;
  readonly #verifier: FileVerifier;
  readonly #metrics: { -readonly [Name in Exclude<keyof FileMetrics, 'formerState'>]: FileMetrics[Name] };
  #timer: NodeJS.Timeout | undefined;
  #isClosed = false;
  #isLooking = false;

  constructor(replica: Replica, disk: Disk, options: FileCheckOptions) {
    const { clusterId, memberId, dir } = options;
    const { repairs, repairedAtMs } = readRepairs(disk);
    this.#replica = replica;
    this.#disk = disk;
    this.#options = options;
    const pace = (bytes: number): Promise<void> => this.#pause(bytes / BYTES_PER_MS);
    this.#verifier = new FileVerifier({ clusterId, memberId, dir: absolute(dir), pace });
    // The start has just read every file.
    this.#metrics = {
      repairs,
      repairedAtMs,
      checks: 0,
      checkedAtMs: systemCalendar.dateMs(),
      damagedTotal: 0,
      damaged: 0,
    };
  }

  get metrics(): FileMetrics {
    const { hasFormerState } = this.#replica.snapshots;
    if (hasFormerState) this.#lookForFormerState();
    return { ...this.#metrics, formerState: Number(hasFormerState) };
  }

  /** The operator deletes the file to end the alert. A scrape must not wait for the disk, so the next one gets the result. */
  #lookForFormerState(): void {
    if (this.#isLooking) return;
    this.#isLooking = true;
    readdir(absolute(this.#options.dir), (error, names) => {
      this.#isLooking = false;
      if (error === null && !names.some(isFormerState)) this.#replica.snapshots.hasFormerState = false;
    });
  }

  start(): void {
    if (this.#options.fileCheckMs > 0) this.#run().catch(this.#options.faulted);
  }

  close(): void {
    this.#isClosed = true;
    forget(this.#timer);
  }

  async #run(): Promise<void> {
    for (;;) {
      await this.#pause(this.#options.fileCheckMs);
      try {
        await this.#check();
      } catch (error) {
        if (!(error instanceof DiskError)) throw error;
        this.#options.trace.event('file-check-failed', { reason: error.message });
      }
    }
  }

  async #check(): Promise<void> {
    const { trace } = this.#options;
    const metrics = this.#metrics;
    const files = [this.#identity(), ...this.#snapshot(), ...this.#segments()];
    for (const needed of files) {
      const reason = await this.#damageOf(needed);
      if (reason === undefined) continue;
      const { file } = needed;
      metrics.damagedTotal += 1;
      metrics.damaged = 1;
      trace.event('file-damaged', { file, reason });
      for (let retries = 0; needed.isNeeded(); retries += 1) {
        await needed.replace();
        await this.#pause(backoffMs(retries, LOOK_MS, LOOK_MS_MAX));
      }
      metrics.damaged = 0;
      trace.event('file-replaced', { file });
    }
    metrics.checks += 1;
    metrics.checkedAtMs = systemCalendar.dateMs();
    trace.event('files-checked', { files: files.length });
  }

  async #damageOf(needed: Needed): Promise<string | undefined> {
    try {
      if (needed.isNeeded()) await needed.verify();
      return undefined;
    } catch (error) {
      // The member has written these files itself, so a missing file, another version or other ids are damage too.
      const isLost = error instanceof DiskError && error.code === 'not-found';
      if (!(isLost || error instanceof WalError || isDamage(error))) throw error;
      // The member may be removing the file, and learns only afterwards that the removal is over.
      while (this.#replica.wal.isReleasing) await this.#pause(LOOK_MS);
      return needed.isNeeded() ? (error as Error).message : undefined;
    }
  }

  #identity(): Needed {
    const { clusterId, memberId, name, instance } = this.#options;
    let isRewritten = false;
    return {
      file: IDENTITY_FILE,
      verify: () => {
        const found = readIdentity(this.#disk, nodePlatform);
        if (found?.instance !== instance) throw new WalError('missing', IDENTITY_FILE, 0, 'the identity is missing');
      },
      isNeeded: () => !isRewritten,
      replace: async () => {
        await done((next) => writeIdentity(this.#disk, nodePlatform, { clusterId, memberId, name, instance }, next));
        isRewritten = true;
      },
    };
  }

  #snapshot(): readonly Needed[] {
    const { snapshots } = this.#replica;
    const { newest } = snapshots;
    if (newest === undefined) return [];
    const verify = (): Promise<void> => this.#verifier.snapshot(newest);
    return [
      { file: newest.file, verify, isNeeded: () => snapshots.newest === newest, replace: () => snapshots.takeSoon() },
    ];
  }

  #segments(): readonly Needed[] {
    const { wal, snapshots } = this.#replica;
    return wal.written.map((segment) => ({
      file: segment.path,
      verify: () => this.#verifier.segment(segment, () => wal.endsWith(segment)),
      isNeeded: () => wal.needs(segment.sequence),
      replace: () => {
        if (wal.leave(segment.sequence)) snapshots.takeSoon();
      },
    }));
  }

  /** Never resolves once the member has stopped, which ends the check wherever it is. */
  #pause(milliseconds: number): Promise<void> {
    return new Promise((resolve) => {
      if (!this.#isClosed) this.#timer = later(resolve, milliseconds).unref();
    });
  }
}
