/** The side of a new cluster: it asks the runs that have a note in the bucket, and then takes the backup. */
import type { ClusterAndMemberIds } from '@quorate/wal';
import { mapInParallel } from '../common/prefetch.js';
import { putNote } from '../format/notes.js';
import { deleteNotes, markName, newRunName, questionName, type RunNote, readRunNotes } from '../format/owner-notes.js';
import { OWNER_TIMES, type OwnerIo, within } from './times.js';

const ANSWER_POLL_MS = 250;

export interface AskOptions {
  /** Called first if there is a run to wait for. */
  readonly waiting?: () => Promise<void>;
  /** The cluster whose runs are not asked. */
  readonly ownClusterId?: number;
  readonly signal?: AbortSignal | undefined;
}

export interface TakeOptions {
  /** The cluster that wrote the restored timeline. It may have no note. */
  readonly formerId: number | undefined;
  /** Whether the backup is still as the caller has read it. A whole run may have come and gone since. */
  readonly isUnchanged: () => Promise<boolean>;
}

function runsIn(notes: readonly RunNote[]): string[] {
  return notes.filter(({ kind }) => kind === 'runs').map(({ run }) => run);
}

export class BackupClaim {
  readonly #io: OwnerIo;
  readonly #signal: AbortSignal | undefined;
  /** The notes of the runs that have stopped or stayed silent. */
  readonly #notes: readonly RunNote[];

  private constructor(io: OwnerIo, notes: readonly RunNote[], signal: AbortSignal | undefined) {
    this.#io = io;
    this.#notes = notes;
    this.#signal = signal;
  }

  /** Resolves once all runs have stopped or stayed silent, or with undefined as soon as one answers. */
  static async ask(io: OwnerIo, { waiting, ownClusterId, signal }: AskOptions): Promise<BackupClaim | undefined> {
    const { archive, clock, loop } = io;
    const read = async (): Promise<RunNote[]> =>
      (await readRunNotes(archive, signal)).filter(({ clusterId }) => clusterId !== ownClusterId);
    let notes = await read();
    const asked = runsIn(notes);
    if (asked.length > 0) await waiting?.();
    const questions = asked.map(questionName).filter((question) => !notes.some(({ name }) => name === question));
    await mapInParallel(questions, (name, requestSignal) => putNote(archive, name, requestSignal), signal);

    const endMs = clock.nowMs() + OWNER_TIMES.silenceMs;
    while (runsIn(notes).length > 0 && clock.nowMs() < endMs) {
      await new Promise<void>((resolve) => loop.timer(resolve).start(ANSWER_POLL_MS));
      notes = await read();
      if (runsIn(notes).some((run) => !asked.includes(run))) return undefined;
    }
    return new BackupClaim(io, notes, signal);
  }

  /**
   * Marks the other clusters as replaced, and writes the first note of the new one. Resolves with false if another
   * process was faster.
   */
  async take(own: ClusterAndMemberIds, { formerId, isUnchanged }: TakeOptions): Promise<boolean> {
    const io = this.#io;
    const { archive } = io;
    const silent = runsIn(this.#notes);
    const run = newRunName(archive, own);
    const isFree = async (): Promise<boolean> => {
      // The notes come first, because a run deletes its note only after its last upload.
      const runs = runsIn(await readRunNotes(archive, this.#signal));
      return runs.every((one) => one === run || silent.includes(one)) && (await isUnchanged());
    };
    // A member stops for good when it sees its mark, even one that is about to be taken back.
    if (!(await isFree())) return false;

    const replaced = new Set([formerId ?? [], this.#notes.map(({ clusterId }) => clusterId)].flat());
    const written = [run, ...[...replaced].map((clusterId) => markName(clusterId, own.clusterId))];
    let isTaken = false;
    try {
      await this.#write(written, replaced.size > 0);
      isTaken = await isFree();
      return isTaken;
    } finally {
      // A question stays until the next restore. Its run would otherwise notice nothing if the note's deletion failed.
      const ended = this.#notes.filter((note) => note.kind !== 'asked' || !silent.includes(note.run));
      const obsolete = isTaken ? ended.map(({ name }) => name) : written;
      await within(io, OWNER_TIMES.patienceMs, (signal) => deleteNotes(archive, obsolete, signal));
    }
  }

  /** A very first start goes on without its note. Marks are needed, because their cluster may have no note either. */
  async #write(names: readonly string[], isNeeded: boolean): Promise<void> {
    const write = (signal: AbortSignal | undefined): Promise<unknown> =>
      mapInParallel(names, (name, requestSignal) => putNote(this.#io.archive, name, requestSignal), signal);
    if (isNeeded) await write(this.#signal);
    else await within(this.#io, OWNER_TIMES.startTimeoutMs, write).catch(() => {});
  }
}
