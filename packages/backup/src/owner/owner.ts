/** The side of a running member: it answers a restore's questions, and notices if its cluster is replaced (notes.ts). */
import { onAbort } from '@quorate/api/common';
import type { Timer } from '@quorate/io';
import type { ClusterAndMemberIds } from '@quorate/wal';
import { putNote } from '../format/notes.js';
import {
  deleteNotes,
  newRunName,
  OWNER_TIMES,
  type OwnerIo,
  questionName,
  readRunNotes,
  readSuccessors,
  stoppedName,
  within,
} from './notes.js';

/** Milliseconds after which a member checks that nobody has deleted its note. */
const RELIST_MS = 600_000;
/** Milliseconds that a stop waits for the bucket. After that, a restore waits as it does after a crash. */
const STOP_TIMEOUT_MS = 1_000;

/** A moment by both clocks, because the monotonic one stops while a machine is suspended. */
interface Instant {
  readonly nowMs: number;
  readonly dateMs: number;
}

const NEVER: Instant = { nowMs: Number.NEGATIVE_INFINITY, dateMs: 0 };

export class BackupOwner {
  readonly #io: OwnerIo;
  readonly #ids: ClusterAndMemberIds;
  readonly #timer: Timer;
  readonly #ended = new AbortController();
  readonly #usesBackup: () => boolean;
  #onReplaced: (() => void) | undefined;
  /** The name of this run's note. The bucket may have it even if the request has failed. */
  #run: string | undefined;
  /** When the last finished look began. */
  #lookedAt = NEVER;
  /** When the last look began that has left the bucket with this run's note and without a question. */
  #settledAt = NEVER;
  #listedAtMs = Number.NEGATIVE_INFINITY;
  #look: Promise<void> | undefined;
  #isReplaced = false;
  #isStopped = false;

  /** The member keeps a note only while `usesBackup` returns true. */
  constructor(io: OwnerIo, { clusterId, memberId }: ClusterAndMemberIds, usesBackup: () => boolean) {
    this.#usesBackup = usesBackup;
    this.#io = io;
    this.#ids = { clusterId, memberId };
    this.#timer = io.loop.timer(() => void this.look());
  }

  get isReplaced(): boolean {
    return this.#isReplaced;
  }

  /** True if a restore may have taken this member for crashed. It must not serve until it has looked. */
  get mustLook(): boolean {
    return !this.#isStopped && (this.#isReplaced || this.#isOld(this.#lookedAt));
  }

  /** Looks regularly from now on. */
  watch(onReplaced: () => void): void {
    this.#onReplaced = onReplaced;
    this.#scheduleLook();
  }

  /** Never rejects: a bucket that is down must not stop the store, and the uploads report it. */
  look(timeoutMs: number = OWNER_TIMES.lookTimeoutMs): Promise<void> {
    this.#look ??= this.#lookOnce(timeoutMs);
    return this.#look;
  }

  /** Call it once the member serves no more. `index` is its last applied index, if it has made its last upload. */
  async stop(index?: number): Promise<void> {
    if (this.#isStopped) return;
    this.#isStopped = true;
    this.#timer.stop();
    const { archive } = this.#io;
    const run = this.#run;
    if (run === undefined) return this.#ended.abort();

    await within(this.#io, STOP_TIMEOUT_MS, async (signal) => {
      onAbort(signal, () => this.#ended.abort());
      // A note that is on its way would otherwise arrive after its deletion.
      await this.#look;
      await Promise.allSettled([
        index !== undefined && !this.#isReplaced && putNote(archive, stoppedName(run, index), signal),
        deleteNotes(archive, [run], signal),
      ]);
    });
  }

  async #lookOnce(timeoutMs: number): Promise<void> {
    const { clock, wallClock } = this.#io;
    const begunAt = { nowMs: clock.nowMs(), dateMs: wallClock.dateMs() };
    const settle = async (signal: AbortSignal): Promise<boolean> =>
      (await this.#isUnasked(signal)) || (await this.#answer(signal));
    const isSettled = await within(this.#io, timeoutMs, settle, this.#ended.signal).catch(() => false);

    this.#settledAt = isSettled ? begunAt : NEVER;
    this.#lookedAt = begunAt;
    this.#look = undefined;
    if (this.#isReplaced) this.#onReplaced?.();
    else this.#scheduleLook();
  }

  #scheduleLook(): void {
    if (this.#isStopped || this.#onReplaced === undefined) return;
    this.#timer.start(Math.max(0, this.#lookedAt.nowMs + OWNER_TIMES.lookMs - this.#io.clock.nowMs()));
  }

  #isOld({ nowMs, dateMs }: Instant): boolean {
    const { clock, wallClock } = this.#io;
    return clock.nowMs() - nowMs > OWNER_TIMES.lookValidMs || wallClock.dateMs() - dateMs > OWNER_TIMES.lookValidMs;
  }

  /** The usual look: one HEAD request, which costs a twelfth of a listing. */
  async #isUnasked(signal: AbortSignal): Promise<boolean> {
    const { archive, clock } = this.#io;
    const run = this.#run;
    if (run === undefined || !this.#usesBackup()) return false;
    if (this.#isOld(this.#settledAt) || clock.nowMs() - this.#listedAtMs > RELIST_MS) return false;
    // During a pause, a restore may have asked, waited, and deleted its question.
    return !(await archive.bucket.has(questionName(run), signal)) && !this.#isOld(this.#settledAt);
  }

  /** Gives this run a note that has not been asked, and returns whether it has one. */
  async #answer(signal: AbortSignal): Promise<boolean> {
    const { archive, clock } = this.#io;
    const { clusterId, memberId } = this.#ids;
    const checkMarks = async (): Promise<void> => {
      this.#isReplaced ||= (await readSuccessors(archive, clusterId, signal)).length > 0;
    };
    // The marks come last, because a restore deletes the notes only after it has written them.
    const notes = (await readRunNotes(archive, signal)).filter(
      (note) => note.clusterId === clusterId && note.memberId === memberId,
    );
    await checkMarks();
    this.#listedAtMs = clock.nowMs();
    if (this.#isReplaced || this.#isStopped) return false;

    const former = this.#run;
    const own = notes.filter(({ run }) => run === former).map(({ name }) => name);
    if (!this.#usesBackup()) {
      await deleteNotes(archive, own, signal);
      this.#run = undefined;
      return false;
    }
    if (own.length === 1 && own[0] === former) return true;

    this.#run = newRunName(archive, this.#ids);
    await putNote(archive, this.#run, signal);
    await checkMarks();
    // These are the note that was asked, its question, and whatever the member's earlier runs have left.
    const obsolete = notes.map(({ name }) => name);
    await deleteNotes(archive, obsolete, signal);
    return true;
  }
}
