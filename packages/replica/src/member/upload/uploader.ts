/**
 * The uploads of one leadership to one timeline. After the takeover, three tasks run side by side, so that none delays another:
 *
 *     log      a file each second                  log-upload.ts
 *     full     the whole state, when one is due    full-upload.ts
 *     survey   hourly: check the bucket, prune     survey.ts
 *
 * Entries can be restored only if a full precedes them without a hole. That full is the *base*. A new leader assumes that the log it continues
 * has a base, so that writes need not wait for a long listing. Its first survey checks the assumption, and asks for a full if it was wrong.
 * Only then is the state `ok`.
 *
 * Nothing here needs the member to be the only leader. Every uploaded entry is committed, and every file has the leadership's own `writer` in
 * its name, so the files of a deposed leader merely overlap those of its successor.
 */
import { messageOf } from '@quorate/api/common/errors';
import {
  ArchiveError,
  applyRetention,
  type ClockNote,
  disputeWarning,
  type Full,
  type FullRecord,
  isDisputed,
  isDoubted,
  isFinished,
  isUsable,
  type Moment,
  noteClock,
  notedDamage,
  noteUnchosen,
  proveRetention,
  type Timeline,
  type TimelineRecord,
  type Upload,
} from '@quorate/archive';
import { parsing } from '../../rebuild/read-full.js';
import { BACKUP_KEEP_MS } from '../arguments/backup-options.js';
import { Attempts, Tasks } from './attempts.js';
import { doneOf, firstPart, isStored, type Link, lastLink } from './chain.js';
import type { LeaderContext, MemberContext } from './context.js';
import { Doubts } from './doubts.js';
import { EndNotes } from './end-notes.js';
import { isInDoubt, uploadFull } from './full-upload.js';
import { isForeign } from './kinship.js';
import { LogUpload, repeatedLog } from './log-upload.js';
import { claimPlace, FollowersNotes, isShort } from './place.js';
import { type Progress, Warnings } from './progress.js';
import {
  bytesAfter,
  futureDates,
  isInFuture,
  neighboursOf,
  orFault,
  otherKey,
  otherPlace,
  retentionOf,
  surveyFamily,
  surveyOwn,
} from './survey.js';
import { claimTimeline, disownChildren, findContinuation, gapAfter, proposeTimeline } from './takeover.js';

type Dates = Pick<Progress, 'lastUploadMs' | 'lastFullMs' | 'earliestMs' | 'verifiedMs'>;

const OWN_DATA = "the cluster's data";
const IN_DOUBT = 'a full backup is needed, but the members disagree about the data (see `quorate check`)';

export class Uploader {
  readonly #context: LeaderContext;
  /** An index of this leadership's term. Earlier leaders have uploaded only entries before it. */
  readonly #termIndex: number;
  /** The ids under which this leadership has written. The first is the usual one. */
  readonly #writers: [string, ...string[]];
  readonly #tasks: Tasks;
  #record: TimelineRecord | undefined;
  /** Undefined while the log waits for a full to begin. */
  #log: LogUpload | undefined;
  #base: 'assumed' | 'present' | 'missing' = 'missing';
  /** Whether the previous leader has reported a base. */
  readonly #wasOk: boolean;
  /** Reading of the clock when the base was found missing. */
  #baselessMs: number | undefined;
  #uploadedIndex = 0;
  /** The writer of the file that reaches `#uploadedIndex`, if that is known. */
  #lastWriter: string | undefined;
  /** See Leadership.foundIndex. */
  #foundIndex = 0;
  /** No full may have an earlier date. */
  #timeMsMin = 0;
  #newestFull: Pick<FullRecord, 'index' | 'timeMs' | 'clusterVersion' | 'writer'> | undefined;
  /** Reading of the clock when this uploader began, or finished a full. It bounds the age of a full whose date lies in the future. */
  #fullMs: number;
  /** The result of the last listing, which saves reading the fulls' records again. */
  #fulls: readonly Full[] = [];
  /** True if the newest full has another key, or is in doubt. */
  #isFullOutdated = false;
  readonly #doubts: Doubts;
  #begunFullIndex = 0;
  /** Bytes of log after the newest full, minus `#log.bytes`. */
  #logBytesBefore = 0;
  #surveyDueMs = Number.NEGATIVE_INFINITY;
  /** Another disk may have been mounted, with the files of another copy of the cluster. A survey must then precede the full. */
  #hasLostLink = false;
  /** The date at which the last listing began. */
  #listedMs: number | undefined;
  /** Reading of the clock when both ends of the chain were last looked for. */
  #linkedMs: number;
  /** Reading of the clock at the last lost link. A survey's own findings do not count, or a listing that lags would keep surveys frequent. */
  #lostMs = Number.NEGATIVE_INFINITY;
  #dates: Dates;
  #refusal: string | undefined;
  readonly #warnings = new Warnings();
  /** The timeline in which another writer has been found. */
  #forked: TimelineRecord | undefined;
  /** Id of the timeline that is to replace `#forked`. */
  #childId: string | undefined;
  readonly #notes: EndNotes;
  readonly #followersNotes = new FollowersNotes();
  /** Whether a survey has yet to be followed by a look at the other timelines, which needs this one's first full. */
  #isChoiceDue = false;
  /** The cluster version at which the place was last claimed, or 0 if a survey has asked for another look. */
  #placeVersion = 0;
  /** The index of the full that retention has last read and found whole. */
  #provenIndex: number | undefined;
  /** The date in the future that has been noted in the bucket. */
  #futureMs = 0;
  /** The times that this timeline shares with its parent, until they are noted in the bucket. */
  #sharedTimes: ClockNote | undefined;
  #isHurried = false;
  /** The last entry of this leadership, once it is over. */
  #last: Moment | undefined;

  /** `known` is the progress that the member has last heard of. */
  constructor(member: MemberContext, known: Progress | undefined) {
    const { archive, counts, calendar, loop, limits } = member;
    const attempts = new Attempts(loop, limits, () => {
      counts.errors += 1;
      member.changed();
    });
    const patient = attempts.patient(archive, member.clock);
    this.#context = {
      ...member,
      archive: patient,
      attempts,
      put: async (file) => {
        await attempts.repeated((signal) => patient.put(file, signal));
        counts.uploads += 1;
        counts.uploadedBytes += file.bytes.length;
        this.#dates = { ...this.#dates, lastUploadMs: Math.floor(calendar.dateMs()) };
      },
      noteVerdicts: async (timeline, entries) => {
        if (await this.#doubts.noteAmong(timeline, entries)) this.#surveyDueMs = Number.NEGATIVE_INFINITY;
      },
    };
    // A note is not worth a second attempt, which would hold up a member that stops.
    this.#notes = new EndNotes({ ...this.#context, archive });
    this.#tasks = new Tasks(attempts, member);
    this.#doubts = new Doubts(this.#context);
    this.#termIndex = member.replica.state.appliedIndex;
    this.#fullMs = member.clock.nowMs();
    this.#linkedMs = this.#fullMs;
    this.#writers = [archive.newId()];
    const { lastUploadMs, lastFullMs, earliestMs, verifiedMs, uploadedIndex = 0 } = known ?? {};
    this.#dates = { lastUploadMs, lastFullMs, earliestMs, verifiedMs };
    this.#uploadedIndex = uploadedIndex;
    this.#lastWriter = known?.writer;
    this.#wasOk = known?.state === 'ok';
    if (this.#wasOk) this.#base = 'assumed';
  }

  /** Starts the tasks that are due. */
  poll(): void {
    this.#doubts.look();
    const record = this.#record;
    if (record === undefined) {
      this.#tasks.start('takeover', () => this.#takeOver());
      return;
    }
    if (this.#placeVersion < this.#context.replica.state.store.clusterVersion)
      this.#tasks.start('place', () => this.#claimPlace());
    if (this.#followersNotes.isDue(this.#foundIndex)) this.#tasks.start('place', () => this.#checkFollowersNotes());
    if (this.#isFullDue) this.#tasks.start('full', () => this.#uploadFull(record));
    if (this.#doubts.isDue) this.#tasks.start('doubt', () => this.#noteDoubts(record));
    const log = this.#log;
    if (log !== undefined && log.end.index < this.#lastIndex && (this.#isHurried || log.isDue)) {
      this.#tasks.start('log', () => this.#uploadLog(log));
    }
    if (this.#base === 'present' && this.#context.clock.nowMs() - this.#linkedMs >= this.#context.limits.renewalsMs)
      this.#tasks.start('chain', () => this.#confirmEnds(record));
    if (this.#context.clock.nowMs() >= this.#surveyDueMs) this.#tasks.start('survey', () => this.#survey(record));
    if (this.#isNoteDue)
      this.#tasks.start('note', () =>
        this.#notes.write(record.id, this.#writers[0], this.#uploadedIndex, this.#isHurried),
      );
    if (this.#isChoiceDue && this.#base === 'present') this.#tasks.start('choice', () => this.#checkChoice(record));
    // While the parent's dates lie in the future, its clock may be the wrong one.
    const shared = this.#sharedTimes;
    if (shared !== undefined && shared.untilMs < this.#context.calendar.dateMs())
      this.#tasks.start('clock', () => this.#noteShared(record, shared));
    const endMs = log?.end.timeMs ?? 0;
    if (endMs > this.#futureMs && isInFuture(endMs, this.#context.calendar.dateMs()))
      this.#tasks.start('clock', () => this.#noteClock(record, endMs));
  }

  /** Takes the last upload that a follower has noted. */
  hear(noted: Upload): void {
    const { timeline } = this.#context.replica.state.directory;
    if (noted.timeline === timeline?.id && noted.index < this.#termIndex) this.#followersNotes.hear(noted);
  }

  async #checkFollowersNotes(): Promise<void> {
    if (!(await this.#followersNotes.isShort(this.#context, this.#foundIndex))) return;
    this.#context.start.wasShort = true;
    this.#warnings.set('place', otherPlace(this.#context, undefined));
  }

  async #claimPlace(): Promise<void> {
    this.#placeVersion = this.#context.replica.state.store.clusterVersion;
    await claimPlace(this.#context);
  }

  /** Once the wrong date has come, only this note shows that the writes before it are older than their marks. */
  async #noteClock({ id }: TimelineRecord, untilMs: number): Promise<void> {
    const { archive, attempts, calendar } = this.#context;
    const note = { fromMs: Math.max(0, Math.floor(calendar.dateMs())), untilMs };
    await attempts.repeated((signal) => noteClock(archive, id, note, signal));
    this.#futureMs = untilMs;
  }

  async #noteShared({ id }: TimelineRecord, note: ClockNote): Promise<void> {
    const { archive, attempts } = this.#context;
    await attempts.repeated((signal) => noteClock(archive, id, note, signal));
    this.#sharedTimes = undefined;
  }

  async #noteDoubts({ id }: TimelineRecord): Promise<void> {
    await this.#doubts.note(id);
    this.#surveyDueMs = Number.NEGATIVE_INFINITY;
  }

  get #isNoteDue(): boolean {
    return this.#base === 'present' && this.#notes.isDue(this.#uploadedIndex, this.#isHurried);
  }

  /** Uploads from now on without waiting, because the member is about to stop. */
  hurry(): void {
    this.#isHurried = true;
  }

  /** Limits the uploads of a member that no longer leads. A file with later entries would look like the work of a copied cluster. */
  endAt(last: Moment): void {
    this.#last ??= last;
  }

  /** Whether waiting would bring nothing more into the bucket. */
  get isFinished(): boolean {
    if (this.#refusal !== undefined || this.#context.attempts.hasEnded) return true;
    if (this.#record === undefined || this.#base === 'assumed') return false;
    if (this.#isNoteDue || this.#tasks.isRunning('note')) return false;
    if (this.#base === 'present') return !this.#tasks.isRunning('log') && this.isComplete;
    return !this.#tasks.isRunning('full') && !this.#mayTakeFull;
  }

  /** Whether all entries of this leadership can be restored. An uploader that has given up is finished, but not complete. */
  get isComplete(): boolean {
    return this.#base === 'present' && (this.#log?.end.index ?? 0) >= this.#lastIndex;
  }

  /** Whether a leader has seen the full that the uploaded entries need. Until then, even those may not be restorable. */
  get hasKnownBase(): boolean {
    return this.#base === 'present' || (this.#base === 'assumed' && this.#wasOk);
  }

  end(): void {
    this.#context.attempts.end();
  }

  /** Milliseconds for which the uploaded entries have been known to lack a base. */
  get baselessForMs(): number {
    return this.#baselessMs === undefined ? 0 : Math.round(this.#context.clock.nowMs() - this.#baselessMs);
  }

  /** The uploaded index, or 0 unless this uploader has seen or made its base. */
  get confirmedIndex(): number {
    return this.#base === 'present' ? this.#uploadedIndex : 0;
  }

  get progress(): Progress {
    const { replica, attempts, backlog } = this.#context;
    const { appliedIndex, directory } = replica.state;
    const isBaseless = this.#base === 'missing';
    const failure = attempts.problem ?? this.#tasks.fault ?? (isBaseless && isInDoubt(replica) ? IN_DOUBT : undefined);
    const state = failure === undefined ? (this.#base === 'present' ? 'ok' : 'starting') : 'failing';
    const isSettled = !isBaseless && backlog.pendingMs === 0;
    return {
      state: this.#refusal === undefined ? state : 'refused',
      problem: this.#refusal ?? failure,
      warning: this.#warnings.text,
      timeline: directory.timeline?.id,
      uploadedIndex: this.#uploadedIndex,
      writer: this.#uploadedIndex > 0 ? this.#lastWriter : undefined,
      logIndex: this.#log?.end.index ?? ((this.#record ?? this.#refusal) === undefined ? 0 : appliedIndex),
      settledIndex: isSettled ? appliedIndex : this.#uploadedIndex,
      ...this.#dates,
    };
  }

  get #lastIndex(): number {
    return this.#last?.index ?? this.#context.replica.state.appliedIndex;
  }

  // ---- takeover --------------------------------------------------------------------------------------------------

  async #takeOver(): Promise<void> {
    const context = this.#context;
    const { attempts, limits } = context;
    if (this.#forked !== undefined) return await this.#branch(this.#forked);
    if (await isShort(context, this.#uploadedIndex)) context.start.wasShort = true;
    const claim = await claimTimeline(context, this.#uploadedIndex > 0);
    // The warning precedes the uploads, which erase the evidence.
    this.#warnings.set('place', otherPlace(context, undefined));
    context.changed();
    if (claim.kind === 'refused') return await this.#refuse(claim.problem);
    if (claim.kind === 'proposed') {
      this.#refusal = undefined;
      // A timeline that is applied ends this uploader, and its successor goes on.
      if (this.#last !== undefined) this.end();
      return await attempts.sleep(limits.retryMsMax);
    }
    const { record } = claim;
    const next = await findContinuation(context, record.id, this.#lastWriter);
    if (next.kind === 'refused') return await this.#refuse(next.problem);
    this.#refusal = undefined;
    if (next.kind === 'fork') return await this.#branch(record);
    this.#foundIndex = next.foundIndex;
    if (next.foundIndex === 0) {
      this.#dates = {};
      await disownChildren(context, record);
    }
    if (next.kind === 'unread') this.#log = await repeatedLog(context, record.id, this.#writers[0], next.index);
    this.#record = record;
    if (next.kind === 'unread') return this.#loseBase(undefined);
    if (next.kind === 'continue') {
      this.#log = new LogUpload(context, record.id, this.#writers[0], next.end);
      this.#base = 'assumed';
      this.#advance(next.end.index, next.writer);
      if (next.gap !== undefined) this.#reportGap(next.gap);
      return;
    }
    // A directory that the members do not share is empty at each new leader.
    const isLost = next.gap === undefined && this.#uploadedIndex > 0;
    this.#timeMsMin = next.timeMs;
    this.#loseBase(
      isLost ? 'the files of the previous leader are missing: do all members reach the same place?' : next.gap,
    );
  }

  async #refuse(problem: string): Promise<void> {
    this.#refusal = problem;
    this.#context.changed();
    await this.#context.attempts.sleep(this.#context.limits.refusedMs);
  }

  /**
   * Leaves a timeline that another writer has continued: a copy of this cluster's disks, or this cluster before its disks were rolled back.
   * A deposed leader may mistake its successor for such a writer, but it can no longer commit the proposal.
   */
  async #branch(record: TimelineRecord): Promise<void> {
    if (this.#last !== undefined) return this.end();
    this.#forked = record;
    this.#log = undefined;
    this.#record = undefined;
    const { archive, attempts, limits } = this.#context;
    const id = (this.#childId ??= archive.newId());
    // The note comes first, so that the child never exists without it.
    await attempts.repeated((signal) => noteUnchosen(archive, record.id, id, signal));
    await proposeTimeline(this.#context, { id: record.id, index: this.#context.start.index }, id);
    await attempts.sleep(limits.retryMsMax);
  }

  // ---- log and fulls ---------------------------------------------------------------------------------------------

  async #uploadLog(log: LogUpload): Promise<void> {
    const previous = this.#lastLink;
    const isUploaded = await log.upload(this.#last ?? this.#context.backlog.mark());
    if (isUploaded && this.#log === log) await this.#confirm(previous);
    if (this.#log !== log) return;
    if (isUploaded) {
      if (this.#base !== 'missing') this.#advance(Math.max(this.#uploadedIndex, log.end.index));
      return;
    }
    this.#timeMsMin = log.end.timeMs;
    this.#log = undefined;
    this.#loseBase(gapAfter(log.end.index));
  }

  get #lastLink(): Link | undefined {
    if (this.#record === undefined || this.#log === undefined) return undefined;
    // The newest full is no part of a chain that has lost its base.
    return lastLink(this.#record.id, this.#log.end, this.#base === 'missing' ? undefined : this.#newestFull);
  }

  /** A recursive deletion lists first, so in a busy cluster it spares the last file and takes the full. */
  async #confirmEnds({ id }: TimelineRecord): Promise<void> {
    const nowMs = this.#context.clock.nowMs();
    this.#linkedMs = nowMs;
    // A deletion may still be running, and take the files between the new full and the last file.
    if (nowMs - this.#lostMs < this.#context.limits.surveyMs) this.#surveyDueMs = Math.min(this.#surveyDueMs, nowMs);
    const [last, first] = [this.#lastLink, this.#newestFull && doneOf(id, this.#newestFull)];
    await this.#confirm(last);
    if (first?.name !== last?.name) await this.#confirm(first);
  }

  /** Begins anew with a full if the file is gone, unless a later full has made it needless. */
  async #confirm(link: Link | undefined): Promise<void> {
    const log = this.#log;
    if (link === undefined || log === undefined || (await isStored(this.#context, link))) return;
    if (this.#log !== log || (this.#newestFull?.index ?? 0) > link.index) return;
    this.#timeMsMin = log.end.timeMs;
    this.#log = undefined;
    this.#uploadedIndex = 0;
    this.#hasLostLink = true;
    this.#lostMs = this.#context.clock.nowMs();
    // The survey puts the timeline's record back.
    this.#surveyDueMs = Number.NEGATIVE_INFINITY;
    this.#loseBase(`the bucket has lost ${link.name}`);
  }

  /** `writer` has written a file that reaches `index`. */
  #advance(
    index: number,
    writer: string | undefined = index === this.#uploadedIndex ? this.#lastWriter : this.#writers[0],
  ): void {
    this.#lastWriter = writer;
    this.#uploadedIndex = index;
    this.#context.backlog.settle(index);
  }

  #loseBase(gap: string | undefined): void {
    this.#base = 'missing';
    this.#baselessMs ??= this.#context.clock.nowMs();
    if (gap !== undefined) this.#reportGap(gap);
  }

  /** The warning lasts until the next full. */
  #reportGap(gap: string): void {
    this.#context.counts.gaps += 1;
    this.#warnings.set('gap', `${gap}; the revisions up to the next full backup cannot be restored`);
  }

  get #mayTakeFull(): boolean {
    return this.#last === undefined && !isInDoubt(this.#context.replica);
  }

  get #isFullDue(): boolean {
    const { replica, calendar, clock, limits } = this.#context;
    if (this.#tasks.isRunning('full') || !this.#mayTakeFull) return false;
    const isSurveying = this.#tasks.isRunning('survey') || this.#surveyDueMs === Number.NEGATIVE_INFINITY;
    if (this.#base === 'missing') return !(this.#hasLostLink && isSurveying);
    const full = this.#newestFull;
    const { store, appliedIndex } = replica.state;
    if (full === undefined || this.#isHurried) return false;
    if (this.#isFullOutdated || (this.#doubts.hasSeenDifference && !this.#writers.includes(full.writer))) return true;
    const logBytes = this.#logBytesBefore + (this.#log?.bytes ?? 0);
    const isHeavy = logBytes > Math.max(limits.fullLogBytesMin, store.streamBytes);
    const isOld = Math.max(calendar.dateMs() - full.timeMs, clock.nowMs() - this.#fullMs) >= limits.fullMs;
    return appliedIndex > full.index && (isHeavy || isOld || store.clusterVersion !== full.clusterVersion);
  }

  async #uploadFull(timeline: TimelineRecord): Promise<void> {
    const context = this.#context;
    const { archive, backlog, calendar, clock, trace } = context;
    const mark = backlog.mark();
    // The mark has the date of the last write, which may be long ago.
    const timeMs = Math.max(Math.floor(calendar.dateMs()), mark.timeMs, this.#timeMsMin, this.#log?.end.timeMs ?? 0);
    const moment = { ...mark, timeMs };
    // A name is never used twice, and an idle cluster may need a second full at one index.
    const isRepeated = moment.index === this.#begunFullIndex;
    const writer = isRepeated ? archive.newId() : this.#writers[0];
    if (isRepeated) this.#writers.push(writer);
    this.#begunFullIndex = moment.index;
    this.#log ??= new LogUpload(context, timeline.id, this.#writers[0], moment);
    const log = this.#log;
    const { bytes } = log;
    const leadership = { writer: this.#writers[0], foundIndex: this.#foundIndex };
    const full = await uploadFull(context, timeline, { writer, leadership }, moment);
    if (full === undefined)
      throw new Error('a full backup was given up, because it took too long or its state came into doubt');
    await this.#confirm(firstPart(timeline.id, full));
    trace.event('backup-full', { timeline: timeline.id, index: full.index, revision: full.revision });
    this.#newestFull = full;
    this.#fullMs = clock.nowMs();
    this.#isFullOutdated = false;
    this.#logBytesBefore = -bytes;
    this.#dates = { ...this.#dates, lastFullMs: full.timeMs, earliestMs: this.#dates.earliestMs ?? full.timeMs };
    // A full counts for nothing if the bucket has lost files meanwhile.
    if (this.#log !== log) return this.#advance(this.#uploadedIndex && Math.max(this.#uploadedIndex, full.index));
    this.#base = 'present';
    this.#hasLostLink = false;
    this.#baselessMs = undefined;
    this.#warnings.set('gap', undefined);
    this.#advance(Math.max(full.index, log.end.index), full.index >= log.end.index ? writer : this.#writers[0]);
  }

  // ---- survey ----------------------------------------------------------------------------------------------------

  async #survey(record: TimelineRecord): Promise<void> {
    const { archive, attempts, calendar, clock, limits, start } = this.#context;
    // The place may have changed since the last upload.
    await this.#confirm(this.#lastLink);
    this.#placeVersion = 0;
    // Retention follows each survey, so a short time to keep needs frequent ones.
    this.#surveyDueMs = clock.nowMs() + Math.min(limits.surveyMs, Math.max(limits.keepMs, BACKUP_KEEP_MS.min));
    this.#warnings.set('clock', futureDates(this.#log?.end.timeMs ?? 0, calendar.dateMs()));
    const timeline = await this.#checkBase(record);
    // Older files end the warning for good, because retention deletes them some day. Only the member's own listing shows its place.
    if ((timeline.earliest?.timeMs ?? Infinity) < (start.missedMs ?? 0)) start.missedMs = undefined;
    this.#warnings.set('place', otherPlace(this.#context, undefined));
    this.#warnings.set('dispute', disputeWarning(timeline.fulls.filter(isDisputed), OWN_DATA));
    this.#warnings.set('damage', notedDamage(timeline).at(-1)?.message);
    this.#warnings.set('key', otherKey(timeline.fulls));
    this.#warnings.set('rehearsal', timeline.unreadRehearsal);
    const verifiedMs = timeline.rehearsal?.timeMs;
    // A listing without a full outdates the known date. This leader may have finished a full since.
    const ownMs = this.#base === 'present' ? this.#newestFull?.timeMs : undefined;
    this.#dates = {
      ...this.#dates,
      earliestMs: retentionOf(this.#context, timeline, this.#writers[0]).earliest?.timeMs ?? ownMs,
      verifiedMs: isInFuture(verifiedMs ?? 0, calendar.dateMs()) ? undefined : verifiedMs,
    };
    if (this.#record !== record) return;
    this.#context.changed();
    // Somebody may have emptied the prefix.
    await attempts.repeated((signal) => orFault(archive.ensureTimeline(record, signal)));
    const others = await attempts.repeated((signal) => orFault(neighboursOf(archive, record, signal)));
    // A timeline that came later does not stop this one, or any misconfigured cluster could end another's backups.
    this.#warnings.set(
      'neighbours',
      others instanceof ArchiveError ? others.message : (others.unrelated ?? others.child),
    );
    this.#isChoiceDue = record.parent !== undefined;
    if (!this.#isHurried) this.#tasks.start('prune', () => this.#prune(record, timeline));
  }

  async #checkChoice(record: TimelineRecord): Promise<void> {
    const { archive, attempts } = this.#context;
    this.#isChoiceDue = false;
    const { choice, key, clock, disputed, damage, missed } = await attempts.repeated((signal) =>
      surveyFamily(archive, record, signal),
    );
    this.#warnings.set('choice', choice ?? missed);
    this.#warnings.set('parent-key', key);
    this.#warnings.set('parent-damage', damage);
    this.#warnings.set('parent-dispute', disputeWarning(disputed, OWN_DATA));
    this.#sharedTimes = clock;
  }

  /** Checks that a restore of the latest moment reaches as far as this uploader believes. */
  async #checkBase(record: TimelineRecord): Promise<Timeline> {
    const { archive, attempts, calendar, limits } = this.#context;
    const [log, known] = [this.#log, this.#newestFull];
    const expected = log?.end.index ?? 0;
    // An earlier leader has made a survey at most one period before its last upload.
    const sinceMs = this.#listedMs ?? (log?.end.timeMs ?? 0) - limits.surveyMs;
    this.#listedMs = calendar.dateMs();
    const { timeline, full, reach, damage } = await attempts.repeated((signal) =>
      surveyOwn(archive, { timeline: record.id, fulls: this.#fulls, sinceMs }, signal),
    );
    const { fulls, runs, notes } = timeline;
    this.#fulls = fulls;
    this.#notes.known = notes.ends;
    const written = [...fulls, ...notes.ends, ...runs.map(({ writer, last }) => ({ writer, index: last }))];
    const isShared = written.some(({ writer, index }) => index >= this.#termIndex && !this.#writers.includes(writer));
    // A fork from before this leadership stops a restore as well, and a new full would only hide it.
    const isForked = isShared || timeline.forks.length > 0;
    if (isForked || (this.#hasLostLink && (await isForeign(this.#context, timeline, this.#writers)))) {
      await this.#branch(record);
      return timeline;
    }
    // A full or a gap that came during the listing has outdated its result.
    if (log === undefined || this.#log !== log || this.#newestFull !== known || this.#base === 'missing')
      return timeline;
    if (full === undefined || reach < expected) {
      this.#uploadedIndex = reach;
      const isFirst = full === undefined && this.#base === 'assumed';
      this.#loseBase(isFirst ? undefined : (damage ?? `the bucket lacks the entries after index ${reach}`));
      return timeline;
    }
    // The files may be those of a copy of this cluster's disks. A new full makes the latest moment right.
    if (full.index <= notes.unprovenIndex) {
      this.#loseBase(undefined);
      return timeline;
    }
    this.#base = 'present';
    if (known?.index !== full.index) this.#logBytesBefore = bytesAfter(runs, full.index) - log.bytes;
    this.#newestFull = full;
    this.#isFullOutdated = full.keyId !== archive.keyId || fulls.filter(isUsable).slice(-1).some(isDoubted);
    this.#dates = { ...this.#dates, lastFullMs: full.timeMs };
    return timeline;
  }

  async #prune(record: TimelineRecord, timeline: Timeline): Promise<void> {
    const { id } = timeline;
    const { archive, attempts, limits } = this.#context;
    const plan = retentionOf(this.#context, timeline, this.#writers[0]);
    if (plan.fulls.some(isFinished)) this.#dates = { ...this.#dates, earliestMs: plan.earliest?.timeMs };
    try {
      // A bucket that locks its files would otherwise cost a download each hour.
      if (plan.earliest?.index !== this.#provenIndex || timeline.notes.bad.length > 0) {
        const checkState = parsing(() => attempts.breathe());
        await attempts.once((signal) => proveRetention(archive, id, plan, checkState, signal), limits.surveyMs);
        if (plan.fulls.some(isFinished)) this.#provenIndex = plan.earliest?.index;
      }
      const { refused } = await attempts.once((signal) => applyRetention(archive, id, plan, signal), limits.surveyMs);
      if (refused !== undefined) throw refused;
      this.#warnings.set('prune', undefined);
    } catch (error) {
      if (error instanceof ArchiveError && error.kind === 'fork') return await this.#branch(record);
      // The next survey tries again. A bucket that is locked against deletions is no fault.
      this.#warnings.set('prune', `old files were not deleted: ${messageOf(error)}`);
    }
  }
}
