/**
 * Checks a running member's files, and replaces damaged ones from memory. A member reads them only at a start
 * otherwise, and damage would show when the files are needed, perhaps at several members at once.
 *
 * A probe each second and at a clean stop finds the work of other programs, such as a cleanup of `*.log` files. A full
 * verification, daily by default, finds the faults of a disk. A bad sector shows only once the system has evicted the
 * cached page.
 *
 * A replacement needs other members only if the log ends with writes that a majority has yet to confirm.
 */

import { readdir } from 'node:fs';
import { backoffMs } from '@quorate/common/backoff';
import { DiskError, type Ownership, type Tracer } from '@quorate/io';
import { clearTimer, realSetTimeout, systemWallClock } from '@quorate/io/node';
import { isFormerState, type Replica } from '@quorate/replica';
import { type Identity, WalError } from '@quorate/wal';
import { awaitDiskOperation } from '../interface/data-directory.js';
import type { FileDamage, FileMetrics } from '../interface/files.js';
import { isDamage } from '../interface/member-errors.js';
import { absolutePath, type OpenDirectory } from '../start/open-directory.js';
import { FileVerifier } from './file-verifier.js';
import { type NeededFile, NeededFiles } from './needed-files.js';
import { readRepairs } from './records.js';

/** Rate of reading: 16 MiB per second. */
const BYTES_PER_MS = (16 * 1024 * 1024) / 1000;
const PROBE_MS = 1_000;
const DAMAGE_REPORT_MS = 24 * 3_600_000;
/**
 * Milliseconds between checks whether a file is replaced. The pause doubles every POLLS_PER_DOUBLING, because each may
 * start a snapshot.
 */
const POLL_MS = 50;
const POLL_MS_MAX = 10_000;
const POLLS_PER_DOUBLING = 8;

export interface FileCheckOptions extends Identity {
  readonly dir: string;
  readonly fileCheckMs: number;
  readonly trace: Tracer;
  readonly faulted: (error: unknown) => void;
}

export class FileCheck {
  readonly #replica: Replica;
  readonly #ownership: Ownership;
  readonly #options: FileCheckOptions;
  readonly #verifier: FileVerifier;
  readonly #files: NeededFiles;
  readonly #metrics: { -readonly [Name in Exclude<keyof FileMetrics, 'formerState' | 'damaged'>]: FileMetrics[Name] };
  readonly #timers = new Set<NodeJS.Timeout>();
  /** The damaged files that are not replaced yet, each with the promise of its replacement. */
  readonly #damaged = new Map<string, Promise<void>>();
  #lastDamage: Omit<FileDamage, 'isReplaced'> | undefined;
  #isClosed = false;
  #isCheckingFormerState = false;

  constructor(replica: Replica, { disk, ownership }: OpenDirectory, options: FileCheckOptions) {
    const { clusterId, memberId } = options;
    const { repairs, repairedAtMs } = readRepairs(disk);
    this.#replica = replica;
    this.#ownership = ownership;
    this.#options = options;

    const pace = (bytes: number): Promise<void> => this.#pause(bytes / BYTES_PER_MS);
    this.#verifier = new FileVerifier({ clusterId, memberId, dir: disk.root, pace });
    this.#files = new NeededFiles(replica, disk, options, this.#verifier);

    // The start has just read every file.
    this.#metrics = {
      repairs,
      repairedAtMs,
      checks: 0,
      checkedAtMs: systemWallClock.dateMs(),
      damagedTotal: 0,
    };
  }

  get metrics(): FileMetrics {
    const { hasFormerState } = this.#replica.snapshots;
    if (hasFormerState) this.#checkFormerState();
    return { ...this.#metrics, damaged: Math.min(1, this.#damaged.size), formerState: Number(hasFormerState) };
  }

  /**
   * The latest damage, until a day after it was found and replaced. Damage by a daily cleanup job thus stays visible.
   */
  get damage(): FileDamage | undefined {
    const last = this.#lastDamage;
    const isReplaced = this.#damaged.size === 0;
    if (last === undefined || (isReplaced && systemWallClock.dateMs() - last.timeMs > DAMAGE_REPORT_MS)) {
      return undefined;
    }
    return { ...last, isReplaced };
  }

  /**
   * The operator deletes the file to end the alert. A scrape must not wait for the disk, so the next one gets the
   * result.
   */
  #checkFormerState(): void {
    if (this.#isCheckingFormerState) return;
    this.#isCheckingFormerState = true;
    readdir(absolutePath(this.#options.dir), (error, names) => {
      this.#isCheckingFormerState = false;
      if (error === null && !names.some(isFormerState)) this.#replica.snapshots.hasFormerState = false;
    });
  }

  start(): void {
    const { fileCheckMs, faulted } = this.#options;
    this.#repeat(PROBE_MS, () => this.probe()).catch(faulted);
    if (fileCheckMs > 0) this.#repeat(fileCheckMs, () => this.#verify()).catch(faulted);
  }

  close(): Promise<void> {
    this.#isClosed = true;
    for (const timer of this.#timers) clearTimer(timer);
    return this.#verifier.close();
  }

  /** Probes the files, and begins to replace the damaged ones. */
  async probe(): Promise<void> {
    for (const needed of this.#files.list()) {
      await this.#check(needed, needed.probe).catch((error: unknown) => {
        // A lack of file descriptors, for example, says nothing about the file. The full verification reports such
        // errors.
        if (!(error instanceof DiskError)) throw error;
      });
    }
  }

  /** Resolves once all damaged files are replaced, and a probe has found their replacements in place. */
  async waitUntilIntact(): Promise<void> {
    while (this.#damaged.size > 0) {
      await Promise.all(this.#damaged.values());
      await this.probe();
    }
  }

  async #repeat(pauseMs: number, work: () => Promise<void>): Promise<void> {
    for (;;) {
      await this.#pause(pauseMs);
      await this.#attempt(work);
    }
  }

  async #attempt(work: () => Promise<void> | void): Promise<void> {
    try {
      await work();
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      this.#options.trace.event('file-check-failed', { reason: error.message });
    }
  }

  async #verify(): Promise<void> {
    const files = this.#files.list();
    for (const needed of files) await this.#check(needed, needed.verify);
    await this.waitUntilIntact();
    this.#metrics.checks += 1;
    this.#metrics.checkedAtMs = systemWallClock.dateMs();
    this.#options.trace.event('files-checked', { files: files.length });
  }

  async #check(needed: NeededFile, read: () => Promise<void>): Promise<void> {
    const { file } = needed;
    const needsCheck = (): boolean => !this.#isClosed && !this.#damaged.has(file) && needed.isNeeded();
    const reason = needsCheck() ? await damageOf(file, read) : undefined;
    if (reason === undefined) return;

    // The files differ as well if another process has taken the directory. This member then stops, and must write
    // nothing.
    await awaitDiskOperation((next) => this.#ownership.confirm(next));
    // The member may be removing the file, and learns only afterwards that the removal is over.
    while (this.#replica.wal.isReleasing) await this.#pause(POLL_MS);
    if (!needsCheck()) return;

    this.#metrics.damagedTotal += 1;
    this.#lastDamage = { file, reason, timeMs: systemWallClock.dateMs() };
    this.#options.trace.event('file-damaged', { file, reason });
    const earlier = Promise.all(this.#damaged.values());
    this.#damaged.set(file, earlier.then(() => this.#replace(needed)).catch(this.#options.faulted));
  }

  async #replace(needed: NeededFile): Promise<void> {
    for (let polls = 0; needed.isNeeded(); polls += 1) {
      if (!this.#isClosed) await this.#attempt(() => needed.replace());
      await this.#pause(backoffMs(Math.floor(polls / POLLS_PER_DOUBLING), POLL_MS, POLL_MS_MAX));
    }
    // A cleanup may have removed another file just after its probe. The member must not count as intact without that
    // file.
    await this.probe();
    this.#damaged.delete(needed.file);
    this.#options.trace.event('file-replaced', { file: needed.file });
  }

  /** Never resolves once the member has stopped, which ends the check wherever it is. */
  #pause(milliseconds: number): Promise<void> {
    return new Promise((resolve) => {
      if (this.#isClosed) return;
      const timer = realSetTimeout(() => {
        this.#timers.delete(timer);
        resolve();
      }, milliseconds).unref();
      this.#timers.add(timer);
    });
  }
}

/**
 * Describes the damage that `read` finds. The member has written these files itself, so another version or other ids
 * are damage too.
 */
async function damageOf(file: string, read: () => Promise<void>): Promise<string | undefined> {
  try {
    await read();
    return undefined;
  } catch (error) {
    if (error instanceof DiskError && error.code === 'not-found') return `another program has removed ${file}`;
    if (error instanceof WalError || isDamage(error)) return (error as Error).message;
    throw error;
  }
}
