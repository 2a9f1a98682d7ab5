/**
 * A member's side of continuous backup (docs/internals/backup-uploads.md). While the member leads, an Uploader sends its applied entries to
 * the bucket. Otherwise the member follows the leader's progress, and keeps the entries that the next leader may have to upload.
 *
 * All of this runs beside the replica's main loop, on timers and promises. The main loop never waits for it.
 */

import type { Driver } from '@quorate/core';
import type { Timer } from '@quorate/io';
import { type MemberId, NO_MEMBER } from '@quorate/raft';
import { INITIAL_CLUSTER_VERSION, SINCE } from '@quorate/store/model/features';
import { encodeReportFrame } from '@quorate/transport/wire';
import type { DirectoryIds } from '@quorate/wal';
import type { BackupStatus } from '../common/options.js';
import { Announcer } from './announcer.js';
import { UploadBacklog } from './backlog.js';
import type { MemberContext, UploadSeams } from './context.js';
import { destinationWarning } from './destination.js';
import { savedUpload } from './last-seen.js';
import { UPLOAD_LIMITS, type UploadLimits } from './limits.js';
import { decodeProgress, type ProgressMessage, type UploadProgress } from './progress.js';
import { Uploader } from './uploader.js';

const BUSY_LOOKS = 4;
/** Polls per `pollMs` while a new leader waits for its first entry or its timeline to commit, or while the member stops. */
const EAGER_LOOKS = 50;
const SILENT_PERIODS_MAX = 3;
const UNRESTORED =
  'nothing was restored, because the prefix held no backup, and the cluster began empty: unless this is its first start, see ' +
  'docs/operating/emergencies/everything-lost.md';
/** Milliseconds for which the status warns that nothing was restored. The warning expires, because a cluster's first start gets it too. */
const UNRESTORED_MS = 3_600_000;
const OUT_OF_TIME = 'the shutdown timeout has passed';
const NO_MAJORITY = 'only a leader with a majority can continue the backup';

const NOTHING: UploadProgress = { state: 'starting', uploadedIndex: 0, logIndex: 0, settledIndex: 0 };

export interface ContinuousBackupOptions extends DirectoryIds {
  readonly url: string;
  /** Names the bucket and the prefix. Members with another destination cannot continue each other's files. */
  readonly destination: string;
  readonly clusterVersionMax: number;
  /** True if this start looked for a backup to restore, and found none. */
  readonly isUnrestored?: boolean | undefined;
  readonly limits?: Partial<UploadLimits>;
}

export class ContinuousBackup {
  readonly #options: ContinuousBackupOptions;
  readonly #context: MemberContext;
  readonly #timer: Timer;
  readonly #announcer: Announcer;
  readonly #unrestoredUntilMs: number;
  #uploader: Uploader | undefined;
  /** Id of the timeline to which `#uploader` and `#lastProgress` refer. */
  #timeline: string | undefined;
  /** The term in which this member leads. A member that is stopping, or has no successor, keeps its last one. */
  #term: number | undefined;
  /** The latest progress reported by a leader that has the same backup URL as this member. */
  #known: UploadProgress | undefined;
  /** The latest message of the present leader. */
  #heard: ProgressMessage | undefined;
  /** Monotonic time of the leader's latest message, or of the last change of leader. */
  #heardMs: number;
  #sent = { text: '', atMs: Number.NEGATIVE_INFINITY };
  /** Monotonic time when this member last sent the present leader its `keepMs`. */
  #repliedMs = Number.NEGATIVE_INFINITY;
  /** Monotonic time when the progress was last saved in the data directory. */
  #notedMs = Number.NEGATIVE_INFINITY;
  #lookedIndex = 0;
  #isStopping = false;
  #finished: (() => void) | undefined;
  #isOver = false;

  constructor(options: ContinuousBackupOptions, seams: UploadSeams, driver: Pick<Driver, 'replica' | 'requestTurn'>) {
    const { replica } = driver;
    const limits = { ...UPLOAD_LIMITS, ...options.limits };
    this.#options = options;
    this.#context = {
      ...seams,
      replica,
      limits,
      destination: options.destination,
      ids: { clusterId: options.clusterId, memberId: options.memberId },
      backlog: new UploadBacklog(replica, seams, limits),
      keeps: new Map(),
      counts: { uploads: 0, uploadedBytes: 0, errors: 0, gaps: 0 },
      start: { index: replica.state.appliedIndex, timeline: replica.state.directory.timeline?.id },
      propose: (data) => {
        if (replica.raft.term !== this.#term || replica.hasHalted) return;
        if (replica.raft.propose(data).accepted) driver.requestTurn();
        this.#lookSoon();
      },
      changed: () => this.#lookSoon(),
    };
    this.#announcer = new Announcer(seams, limits.slowPeriodMs);
    this.#timeline = replica.state.directory.timeline?.id;
    this.#heardMs = seams.clock.nowMs();
    this.#unrestoredUntilMs = options.isUnrestored ? this.#heardMs + UNRESTORED_MS : Number.NEGATIVE_INFINITY;
    if (options.isUnrestored) seams.trace.event('backup-warning', { warning: UNRESTORED });
    this.#timer = seams.loop.timer(() => this.#look());
    replica.window.neededFrom = 0;
    replica.beforeDate(() => void this.#context.backlog.mark());
    this.leaderChanged(replica.raft.leader);
  }

  /** Call this before the member applies any entry of the new leader. */
  leaderChanged(leader: MemberId): void {
    const { replica, clock, backlog } = this.#context;
    this.#heard = undefined;
    this.#repliedMs = Number.NEGATIVE_INFINITY;
    this.#heardMs = clock.nowMs();
    if (leader === this.#options.memberId) {
      if (replica.raft.term !== this.#term) this.#dropUploader();
      this.#term = replica.raft.term;
    } else if ((this.#isStopping || leader === NO_MEMBER) && this.#mayUpload) {
      // A deposed leader still uploads its own entries, because it may get no successor, as when the members are stopped one by one.
      this.#currentUploader().endAt(backlog.mark());
    } else {
      this.#resign();
    }
    this.#lookSoon();
  }

  #resign(): void {
    this.#dropUploader();
    this.#term = undefined;
  }

  /**
   * Handles another member's progress message. Content that this release cannot read is ignored, because the connection also carries Raft.
   */
  receive(from: MemberId, frame: Uint8Array): void {
    const { replica, clock, backlog, keeps, limits } = this.#context;
    const message = decodeProgress(frame.subarray(1));
    if (message === undefined || this.#isOver) return;
    keeps.set(from, message.keepMs);
    if (from !== replica.raft.leader) {
      if (message.noted && message.destination === this.#options.destination) this.#uploader?.hear(message.noted);
      return;
    }
    if (clock.nowMs() - this.#repliedMs >= limits.progressMs) {
      this.#repliedMs = clock.nowMs();
      this.#sendTo(from, { ...NOTHING, noted: savedUpload(this.#context.lastSeen?.seen) });
    }
    this.#heard = message;
    this.#heardMs = clock.nowMs();
    this.#followTimeline();
    if (message.destination !== this.#options.destination || message.timeline !== this.#timeline) return;
    this.#known = message;
    backlog.settle(message.settledIndex);
  }

  status(): BackupStatus {
    const { backlog, counts, clock } = this.#context;
    const progress = this.#progress;
    const { state, problem, writer, uploadedIndex, lastUploadMs, lastFullMs, earliestMs, verifiedMs } = progress;
    // A former leader keeps warning that it found the bucket empty or stale. The next leader cannot notice, because uploads have filled it
    // since.
    const own = this.#uploader === undefined && destinationWarning(this.#context, earliestMs);
    const isNew = own && progress.warning?.includes(own) !== true;
    const warnings = [progress.warning, isNew && own, clock.nowMs() < this.#unrestoredUntilMs && UNRESTORED];
    const warning = warnings.filter(Boolean).join('; ') || undefined;
    const pendingMs = Math.max(backlog.pendingMs, this.#uploader?.unrestorableMs ?? 0);
    const dates = { lastUploadMs, lastFullMs, earliestMs, verifiedMs };
    const { url } = this.#options;
    return {
      url,
      state,
      problem,
      warning,
      timeline: this.#timeline,
      writer,
      uploadedIndex,
      pendingMs,
      ...dates,
      ...counts,
    };
  }

  /** The uploaded index, or 0 unless this member leads and has confirmed that the backup is restorable. */
  get confirmedIndex(): number {
    return this.#uploader?.confirmedIndex ?? 0;
  }

  /** Call this before the member hands over its leadership, so that it still uploads the entries of its own term. */
  beginStop(): void {
    this.#isStopping = true;
    this.#lookSoon();
  }

  /** Calls `finished` once this member has uploaded all that it can. The caller sets the time limit, and then calls stop(). */
  finish(finished: () => void): void {
    this.#finished = finished;
    this.#look();
  }

  stop(): void {
    if (this.#isOver) return;
    const { trace, replica } = this.#context;
    const { problem, pendingMs } = this.status();
    const uploader = this.#uploader;
    const isOwed = replica.raft.role === 'leader' || uploader?.isComplete === false;
    if (this.#isStopping && isOwed && (pendingMs > 0 || uploader?.hasSeenFull === false)) {
      const reason = uploader?.isFinished === false ? OUT_OF_TIME : NO_MAJORITY;
      trace.event('backup-incomplete', { pendingMs, problem: problem ?? reason });
    }
    this.#isOver = true;
    this.#timer.stop();
    this.#dropUploader();
    this.#finished?.();
  }

  // ---- polling ---------------------------------------------------------------------------------------------------

  #lookSoon(): void {
    if (!this.#isOver) this.#timer.start(0);
  }

  #look(): void {
    const { replica, backlog } = this.#context;
    if (this.#isOver || replica.hasHalted) return this.stop();
    backlog.look();
    this.#followTimeline();
    if (this.#mayUpload) {
      const uploader = this.#currentUploader();
      const isDeposed = replica.raft.role !== 'leader' && !this.#isStopping;
      if (this.#finished !== undefined || isDeposed) uploader.hurry();
      uploader.poll();
      if (isDeposed && uploader.isFinished && uploader.isComplete) this.#resign();
    }
    const progress = this.#progress;
    // A cluster without a timeline has no backup yet. It will start with a full backup, so no applied entry needs to be kept.
    const logIndex = this.#timeline === undefined ? replica.state.appliedIndex : progress.logIndex;
    replica.window.neededFrom = logIndex;
    backlog.dropMarks(logIndex);
    if (this.#uploader !== undefined) this.#send(progress);
    // A follower logs only the problems that it has found itself. The leader logs its own.
    this.#announcer.look(this.#uploader === undefined ? (this.#ownFinding ?? NOTHING) : progress);
    this.#note(progress, (this.#uploader?.isFinished ?? !this.#awaitsOwnEntries) ? this.#finished : undefined);
    this.#timer.start(this.#pauseMs(progress));
    this.#lookedIndex = replica.state.appliedIndex;
  }

  /** Saves the progress in the data directory from time to time, and before `finished` is called. */
  #note({ timeline, uploadedIndex, writer }: UploadProgress, finished: (() => void) | undefined): void {
    const { lastSeen, clock, limits } = this.#context;
    if (lastSeen === undefined) return finished?.();
    if (finished === undefined && (uploadedIndex === 0 || clock.nowMs() - this.#notedMs < limits.progressMs)) return;
    this.#notedMs = clock.nowMs();
    void lastSeen.write(uploadedIndex === 0 ? {} : { timeline, uploadedIndex, writer }).then(finished);
  }

  #pauseMs({ state }: UploadProgress): number {
    const { replica, limits } = this.#context;
    const periodMs = Math.min(limits.lookMs, limits.intervalMs);
    const isStarting = this.#uploader !== undefined && this.#timeline === undefined && state === 'starting';
    if (isStarting || this.#awaitsOwnEntries || this.#finished !== undefined) return periodMs / EAGER_LOOKS;
    const isBusy = replica.state.appliedIndex !== this.#lookedIndex || this.#context.backlog.pendingMs > 0;
    return isBusy ? periodMs / BUSY_LOOKS : periodMs;
  }

  /** Whether the member leads, and has yet to apply its first entry or to raise the version of a new cluster. */
  get #awaitsOwnEntries(): boolean {
    const { raft, state, peers } = this.#context.replica;
    if (raft.role !== 'leader' || this.#mayUpload) return false;
    return (
      raft.lastIndex > state.appliedIndex ||
      (peers.length === 0 && this.#options.clusterVersionMax >= SINCE.continuousBackup)
    );
  }

  /** A leader has applied all entries of earlier leaders only once it has applied one of its own. */
  get #mayUpload(): boolean {
    const { appliedTerm, store } = this.#context.replica.state;
    return this.#term !== undefined && appliedTerm >= this.#term && store.clusterVersion >= SINCE.continuousBackup;
  }

  #currentUploader(): Uploader {
    this.#followTimeline();
    this.#uploader ??= new Uploader(this.#context, this.#known);
    return this.#uploader;
  }

  #dropUploader(): void {
    this.#known = this.#uploader?.progress ?? this.#known;
    this.#uploader?.end();
    this.#uploader = undefined;
  }

  #followTimeline(): void {
    const { replica, trace } = this.#context;
    const { timeline } = replica.state.directory;
    if (timeline?.id === this.#timeline) return;
    const isFork = this.#timeline !== undefined && timeline?.parent?.id === this.#timeline;
    this.#dropUploader();
    if (replica.raft.role !== 'leader') this.#term = undefined;
    this.#known = undefined;
    this.#timeline = timeline?.id;
    if (timeline === undefined) return;
    trace.event(isFork ? 'backup-forked' : 'backup-timeline', { timeline: timeline.id, parent: timeline.parent?.id });
  }

  // ---- progress --------------------------------------------------------------------------------------------------

  get #progress(): UploadProgress {
    return this.#uploader?.progress ?? { ...(this.#known ?? NOTHING), ...this.#ownFinding };
  }

  /** A problem that this member detects itself: the cluster version is too low, or the leader is silent or has other backup settings. */
  get #ownFinding(): Pick<UploadProgress, 'state' | 'problem' | 'warning'> | undefined {
    const { replica, clock, limits, archive } = this.#context;
    const { state, raft } = replica;
    const isSilent = clock.nowMs() - this.#heardMs > SILENT_PERIODS_MAX * limits.progressMs;
    const { clusterVersion } = state.store;
    if (clusterVersion < SINCE.continuousBackup) {
      const problem = `backups need cluster version ${SINCE.continuousBackup}, and the cluster is at ${clusterVersion}: upgrade all members, and remove a limit on the version`;
      // A new cluster raises its version within moments, so the initial version is reported only after a delay.
      return isSilent || clusterVersion > INITIAL_CLUSTER_VERSION ? { state: 'waiting', problem } : undefined;
    }
    const leader = state.directory.get(raft.leader)?.name;
    if (leader === undefined || this.#term !== undefined) return undefined;
    if (isSilent)
      return { state: 'failing', problem: `the leader ${leader} uploads nothing: give it the same backup settings` };
    const heard = this.#heard;
    if (heard === undefined) return undefined;
    if (heard.destination !== this.#options.destination) {
      return {
        state: 'failing',
        problem: `the leader ${leader} uploads to ${heard.destination}: give all members the same settings`,
      };
    }
    if (heard.keyId === archive.keyId || heard.problem !== undefined) return undefined;
    if (heard.keyId === undefined)
      return { state: 'failing', problem: `the leader ${leader} uploads without encryption: give it the key file` };
    const warning =
      archive.keyId === undefined
        ? `the leader ${leader} encrypts, and a member without the key file uploads nothing while it leads`
        : `the leader ${leader} encrypts with another key: a restore needs both keys`;
    return { state: heard.state, warning };
  }

  #send(progress: UploadProgress): void {
    const { replica, clock, limits } = this.#context;
    if (replica.raft.role !== 'leader') return;
    const text = JSON.stringify(progress);
    const nowMs = clock.nowMs();
    if (text === this.#sent.text && nowMs - this.#sent.atMs < limits.progressMs) return;
    this.#sent = { text, atMs: nowMs };
    for (const { id } of replica.peers) this.#sendTo(id, progress);
  }

  #sendTo(id: MemberId, progress: UploadProgress & Pick<ProgressMessage, 'noted'>): void {
    const { network, limits, archive } = this.#context;
    const own = { destination: this.#options.destination, keyId: archive.keyId, keepMs: Math.ceil(limits.keepMs) };
    network.send(
      id,
      'control',
      encodeReportFrame('backup-progress', { ...progress, ...own } satisfies ProgressMessage),
    );
  }
}
