/**
 * Rehearses a restore without writing a data directory.
 *
 * Members with equal states have equal bytes, and each full records the hash of those bytes. A replay from one full must therefore arrive
 * at the hash of the next. That proves the log in between, and the program that replays it. If the hashes differ, either full may be the
 * wrong one (blame.ts).
 */
import { createHash } from 'node:crypto';
import { setImmediate } from 'node:timers/promises';
import {
  type Archive,
  ArchiveError,
  ancestorsOf,
  BucketError,
  type Catalog,
  deleteBad,
  isFinished,
  isUsable,
  type Moment,
  noteBad,
  noteSuspicion,
  Reading,
  readCatalog,
  restorable,
  type Timeline,
} from '@quorate/archive';
import type { CheckRecord } from '../core/members/check-record.js';
import type { StateMachine } from '../core/state/state-machine.js';
import { blame, type NamedFull } from './blame.js';
import { type RebuildOptions, readFull, rebuild } from './rebuild.js';

const CHUNK_BYTES = 1024 * 1024;

export interface VerifyOptions extends Pick<RebuildOptions, 'timeline' | 'progress' | 'signal'> {
  /**
   * True to start at the oldest full, and to rehearse the ancestors too unless `timeline` is given. By default the replay starts at the
   * last full but one.
   */
  readonly isWhole?: boolean;
}

export interface Verified {
  readonly timeline: string;
  readonly from: Moment;
  readonly to: Moment;
  /** Number of fulls that agree with each other. A single full has been compared with nothing. */
  readonly fulls: number;
  readonly keys: number;
  /** False if the bucket has refused the record of this rehearsal. */
  readonly isRecorded: boolean;
  readonly warnings: readonly string[];
}

export interface VerifiedLine extends Verified {
  /** The earlier timelines that were rehearsed too. */
  readonly ancestors: readonly string[];
}

/** Rejects with an ArchiveError that names the first bad file. A note in the bucket tells the leader, which takes a full if it needs one. */
export async function verify(archive: Archive, options: VerifyOptions = {}): Promise<VerifiedLine> {
  const catalog = await readCatalog(archive, options.signal);
  const verified = await verifyOne(archive, catalog, options);
  const own = catalog.timelines.find(({ id }) => id === verified.timeline) as Timeline;
  const line = options.isWhole === true && options.timeline === undefined ? ancestorsOf(catalog, own) : [];
  const warnings = new Set(verified.warnings);
  const ancestors: string[] = [];
  for (const { id } of line.filter(({ fulls }) => fulls.some(isFinished))) {
    try {
      for (const warning of (await verifyOne(archive, catalog, { ...options, timeline: id })).warnings)
        warnings.add(warning);
      ancestors.push(id);
    } catch (error) {
      if (!(error instanceof ArchiveError)) throw error;
      // A timeline from before encryption, or with a fork, is not damaged. It needs other flags than the current one.
      if (error.kind === 'plain' || error.kind === 'ambiguous')
        warnings.add(`the earlier timeline ${id} was not verified: ${error.message}`);
      else {
        const message = `the current timeline ${own.id} is sound, but the earlier timeline ${id} is not: ${error.message}`;
        throw new ArchiveError(error.kind, message, { file: error.file });
      }
    }
  }
  return { ...verified, ancestors, warnings: [...warnings] };
}

async function verifyOne(archive: Archive, catalog: Catalog, options: VerifyOptions): Promise<Verified> {
  // Somebody may have mended the files since the last rehearsal.
  const timelines = catalog.timelines.map((one) => ({ ...one, notes: { ...one.notes, bad: [] } }));
  const verified = await rehearse(archive, { ...catalog, timelines }, options).catch(async (error: unknown) => {
    if (error instanceof ArchiveError) await ifWritable(noteFailure(archive, catalog, options, error));
    throw error;
  });
  for (const file of catalog.timelines.find(({ id }) => id === verified.timeline)?.notes.bad ?? [])
    await ifWritable(deleteBad(archive, file));
  return verified;
}

/** The rehearsal has stopped at its first finding, which may precede the files of the latest moment. Those are read too. */
async function noteFailure(
  archive: Archive,
  catalog: Catalog,
  options: VerifyOptions,
  error: ArchiveError,
): Promise<void> {
  if (error.kind !== 'damaged' && error.kind !== 'foreign') return;
  for (const full of catalog.timelines.flatMap(({ fulls }) => fulls))
    if (error.choices.includes(full.name))
      await noteSuspicion(archive, full, error.choices.length > 1 ? 'dispute' : 'doubt');
  const { problem, reading } = await restorable(archive, catalog, { ...options, evidence: 'read' });
  if (error.file === undefined && error.lastGood !== undefined) {
    // Sound files have derailed the replay, so the cluster's state differed from that of the last full before.
    const { index } = error.lastGood;
    const full = reading?.timeline.fulls.findLast((one) => isUsable(one) && one.index <= index);
    if (full !== undefined) await noteSuspicion(archive, full, 'dispute');
    if (full !== undefined && full.name === reading?.full.name) await noteBad(archive, full.name);
  }
  for (const { kind, file = '', choices } of problem === undefined ? [error] : [error, problem]) {
    const isBad = (kind === 'damaged' || kind === 'foreign') && choices.length === 0;
    if (isBad && /^\w+\/(?:full|log)\/./.test(file)) await noteBad(archive, file);
  }
}

async function ifWritable(writing: Promise<void>): Promise<void> {
  try {
    await writing;
  } catch (error) {
    if (!(error instanceof BucketError)) throw error;
  }
}

async function rehearse(archive: Archive, catalog: Catalog, options: VerifyOptions): Promise<Verified> {
  const { signal } = options;
  const listed = await restorable(archive, catalog, { ...options, evidence: 'listed' });
  if (listed.reading === undefined || listed.problem !== undefined) throw listed.problem;
  const { timeline } = listed.reading;
  // The fulls from before encryption was turned on stay until retention deletes them, and no restore with a key uses them.
  const firstUsable = timeline.fulls.find(({ record }) => record !== undefined)?.index ?? 0;
  const plain = timeline.fulls.filter(({ index, problem }) => problem?.kind === 'plain' && index <= firstUsable);
  const problem = timeline.problems.find((one) => !plain.some((full) => full.problem === one));
  if (problem !== undefined) throw problem;
  const usable = timeline.fulls.flatMap(({ name, record }) => (record === undefined ? [] : [{ ...record, name }]));
  const warnings: string[] = [];
  const fulls = await afterOutages(archive, timeline, usable.slice(options.isWhole === true ? 0 : -2), warnings);
  const [first, ...later] = fulls as [NamedFull, ...NamedFull[]];
  const checks: CheckRecord[] = [];
  let unmatched: NamedFull | undefined;
  const visit = async (state: StateMachine): Promise<void> => {
    const hash = await hashOf(state);
    unmatched ??= fulls.find(({ index, stateHash }) => index === state.appliedIndex && stateHash !== hash);
  };
  const open = (full: string): Promise<Reading> =>
    Reading.open(archive, catalog, { kind: 'latest' }, { timeline: timeline.id, full, signal });
  const memberOf = async ({ name }: NamedFull): Promise<number> =>
    (await readFull(await open(name), () => {}, setImmediate)).ids.memberId;
  const requireAgreement = async (): Promise<void> => {
    const fault = await blame({ fulls, unmatched, checks, memberOf });
    if (fault !== undefined) throw fault;
  };
  const stops = { indexes: new Set(fulls.map(({ index }) => index)), visit };
  const replay = { ...options, catalog, full: first.name, stops, checked: (one: CheckRecord) => void checks.push(one) };
  // The replay goes on after a difference, because the check that explains it may come later. A wrong state may also derail the replay.
  const rebuilt = await rebuild(archive, { kind: 'latest' }, replay).catch(async (error: unknown) => {
    if (error instanceof ArchiveError) await requireAgreement();
    throw error;
  });
  await requireAgreement();
  // A real restore starts at the newest full, so the files of the later fulls must be sound too.
  for (const [at, { name, stateHash }] of later.entries()) {
    const hash = createHash('sha256');
    const reading = await open(name);
    const pause = async (): Promise<void> => options.progress?.(reading.bytesRead, reading.bytes, timeline.id);
    await readFull(reading, (block) => hash.update(block), pause);
    if (hash.digest('hex') === stateHash) continue;
    throw new ArchiveError('damaged', `${name} does not have the hash that it records`, {
      file: name,
      lastGood: fulls[at],
    });
  }
  const { moment: to, state } = rebuilt;
  const isRecorded = await record(archive, timeline.id, to, warnings);
  const from = { index: first.index, revision: first.revision, timeMs: first.timeMs };
  const keys = state.store.keyCount;
  warnings.push(...rebuilt.warnings);
  return { timeline: timeline.id, from, to, fulls: fulls.length, keys, isRecorded, warnings };
}

/**
 * Drops the fulls before a gap that the cluster itself has left, after an outage of the bucket. A file after such a gap continues no other
 * file. Any other gap is a lost file, which the replay reports. A gap before the first full only gets the warning.
 */
async function afterOutages(
  archive: Archive,
  { gaps, runs }: Timeline,
  all: readonly NamedFull[],
  warnings: string[],
): Promise<readonly NamedFull[]> {
  let fulls = all;
  for (const { first, last } of gaps) {
    const next = fulls.findIndex(({ index }) => index >= last);
    if (next < 0) continue;
    const run = next === 0 ? undefined : runs.find((one) => one.first === last + 1);
    if (run !== undefined && (await archive.readLog(run.firstFile)).previous !== undefined) continue;
    fulls = fulls.slice(next);
    warnings.push(`entries ${first} to ${last} are not in the bucket, so the replay starts after them`);
  }
  return fulls;
}

async function hashOf(state: StateMachine): Promise<string> {
  const hash = createHash('sha256');
  const frozen = state.freeze();
  const chunks = frozen.chunks();
  const buffer = new Uint8Array(CHUNK_BYTES);
  for (let chunk = chunks.next(CHUNK_BYTES, buffer); chunk !== undefined; chunk = chunks.next(CHUNK_BYTES, buffer)) {
    hash.update(chunk);
    await setImmediate();
  }
  frozen.release();
  return hash.digest('hex');
}

/** A rehearsal also counts with credentials that may only read. */
async function record(archive: Archive, timeline: string, reached: Moment, warnings: string[]): Promise<boolean> {
  try {
    await archive.writeRehearsal(timeline, { ...reached, timeMs: Date.now() });
    return true;
  } catch (error) {
    if (!(error instanceof BucketError)) throw error;
    warnings.push(
      `the rehearsal is not recorded in the bucket, so the members' metrics do not show it: ${error.message}`,
    );
    return false;
  }
}
