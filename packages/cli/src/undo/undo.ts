/** `quorate undo`: compares a prefix with its past, shows the difference, asks, and writes it as new revisions. */

import { setTimeout as sleep } from 'node:timers/promises';
import { type ClientStore, op, StoreError } from '@quorate/client';
import { pluralize } from '@quorate/common/plural';
import { printable } from '@quorate/server/common';
import { CliFailure, type CliIo, EXIT, print } from '../common/io.js';
import { type ProgressLine, withProgress } from '../common/progress.js';
import { onStopSignals } from '../common/signals.js';
import { isFullEtcd, isSharedDirectory, NEEDS_SERVER, storeFailure } from '../connection/client.js';
import { type ClientFlags, type CommandContext, contextOf } from '../connection/client-command.js';
import { type ClusterPosition, identityOf } from '../connection/cluster-identity.js';
import { withStore } from '../connection/store.js';
import { printLines } from '../keys/listing.js';
import { BeforeHistoryFailure, floorToSecond, resolveRevision } from '../keys/past.js';
import type { PointInTimeOptions } from '../keys/past-options.js';
import { jsonOf, keyText, lineOf, summaryOf } from './format-plan.js';
import type { FileState } from './from-file.js';
import { isWrite, type OrderedKeys, type UndoKind, UndoPlan, type UndoWrite } from './plan.js';
import { fetchClusterIdentity, missingWrites } from './same-cluster.js';
import { saveUnwritten } from './saving.js';
import { PendingWrites, write } from './writing.js';

export interface UndoOptions extends ClientFlags, PointInTimeOptions {
  readonly prefix: string;
  readonly from?: string;
  readonly onlyMissing?: boolean;
  readonly dryRun?: boolean;
  readonly yes?: boolean;
  readonly envFile?: string;
}

/** Number of keys of each kind that are shown before the confirmation prompt. */
const SHOWN_MAX = 20;
/** Milliseconds between attempts to write to a store that is full or unreachable. */
const RETRY_MS = 500;
/** Timeout of the check whether the target revision is still readable. */
const PROBE_TIMEOUT_MS = 3000;
const SHARED_DIRECTORY_MESSAGE = `${NEEDS_SERVER}, or --from with a backup file or with this directory`;
const SUSPECT_STATE_MESSAGE =
  'nothing was changed: the requested state may be unreliable (see the warning above). ' +
  'To use it anyway, run the command in a terminal without --yes, review the keys, and confirm';

interface UndoContext {
  readonly context: CommandContext;
  readonly options: UndoOptions;
  readonly store: ClientStore;
  readonly prefix: Buffer;
  /** The cluster's id and term before the undo was planned. */
  readonly identity: ClusterPosition;
  /** The state that --from has read. */
  readonly file: FileState | undefined;
}

interface Comparison {
  readonly plan: UndoPlan;
  readonly source: 'history' | 'backup' | 'file';
  /** The revision to go back to. */
  readonly revision: number;
  /** The flag that selects the same state in a rerun. A relative time such as `10m ago` would not. */
  readonly rerunFlag: string;
  /** The cluster's revision when the undo was planned. */
  readonly presentRevision: number;
  /** True if the past state may come from another cluster's history. */
  readonly isSuspect?: boolean;
}

export async function undo(io: CliIo, options: UndoOptions): Promise<void> {
  const context = contextOf(io, options);
  const prefix = Buffer.from(options.prefix);
  // The file is read before the command connects, because a long load blocks the event loop.
  const { from } = options;
  const file =
    from === undefined ? undefined : await (await import('./from-file.js')).readFileState(io, from, prefix, options);

  await withStore(io, options, async (store) => {
    if (isSharedDirectory(context) && file === undefined) throw new CliFailure(EXIT.failed, SHARED_DIRECTORY_MESSAGE);
    await checkPermissions(store, prefix, options);
    const run = { context, options, store, prefix, identity: await identityOf(store.client, prefix), file };

    const comparison = await withProgress(io, { label: 'comparing', unit: 'keys' }, (progress) =>
      compare(run, progress),
    );
    const { plan, source, revision, presentRevision, isSuspect = false } = comparison;
    await show(run, comparison);

    if (options.dryRun === true || plan.writes === 0) {
      const text = plan.writes === 0 ? 'nothing to undo\n' : 'nothing was changed (--dry-run)\n';
      print(io, options, { source, revision, presentRevision, ...plan.counts, written: 0, conflicts: 0 }, text);
      return;
    }

    await warnOfQueues(run, plan);
    if (isSuspect && (options.yes === true || io.ask === undefined)) {
      throw new CliFailure(EXIT.failed, SUSPECT_STATE_MESSAGE);
    }
    if (options.yes !== true) await confirm(io, plan);

    await requireSameCluster(run, comparison);
    await applyPlan(run, comparison);
  });
}

/**
 * Checks that the endpoints have not switched to a restored or force-restarted cluster, which may lack acknowledged
 * writes. `skippedWrites` is given once the whole plan was written, and lists the keys reported as skipped.
 */
async function requireSameCluster(
  run: UndoContext,
  comparison: Comparison,
  skippedWrites?: readonly UndoWrite[],
): Promise<void> {
  const { context, store, prefix, identity } = run;
  const { plan, source, revision, presentRevision } = comparison;
  const { clusterId, raftTerm } = await fetchClusterIdentity(store, prefix, identity);
  const isReplaced = clusterId !== identity.clusterId;
  if (!isReplaced && skippedWrites === undefined) return;

  const all = (): UndoWrite[] => [...plan].filter(isWrite);
  const skipped = new Set(skippedWrites?.map(({ key }) => key.toString('latin1')));
  const found = isReplaced ? all() : await missingWrites(store, prefix, plan, presentRevision).catch(all);
  const missing = found.filter(({ key }) => !skipped.has(key.toString('latin1')));
  if (missing.length === 0) return;

  if (source === 'history') saveUnwritten(context.io, revision, 'may be missing', missing);
  const problem = `${pluralize(missing.length, 'key')} may differ from the state at revision ${revision}`;
  if (isReplaced) throw new CliFailure(EXIT.failed, `the cluster has been restored or replaced, so ${problem}`);
  const causes = 'clients may have deleted the keys again, or the cluster may be unavailable or have lost writes';
  if (raftTerm !== identity.raftTerm) {
    throw new CliFailure(EXIT.failed, `a leader election occurred during the undo, and ${problem}: ${causes}`);
  }
  // Only warn: queue workers may already have consumed the restored jobs.
  context.io.err(`quorate: warning: ${problem}: ${causes}\n`);
}

/** A user who may read or write only a part of the prefix is refused at once, instead of half-way. */
async function checkPermissions(store: ClientStore, prefix: Buffer, options: UndoOptions): Promise<void> {
  const needed = [op.range({ prefix, countOnly: true }), ...(options.dryRun === true ? [] : [op.delete({ prefix })])];
  try {
    // A server checks the permissions of both branches, and a transaction without conditions never runs the second.
    await store
      .txn()
      .otherwise(...needed)
      .commit();
  } catch (cause) {
    if (!(cause instanceof StoreError) || cause.code !== 'permission-denied') throw cause;
    const verbs = options.dryRun === true ? 'read' : 'read and write';
    const message = `permission denied: you must be allowed to ${verbs} every key under "${keyText(prefix)}"; nothing was changed`;
    throw new CliFailure(EXIT.failed, message, { cause });
  }
}

async function compare(run: UndoContext, progress: ProgressLine): Promise<Comparison> {
  const { context, options, store, prefix, identity, file } = run;
  const compareWith = async (
    source: Comparison['source'],
    revision: number,
    past: OrderedKeys,
    rerunFlag = `--revision ${revision}`,
  ): Promise<Comparison> => {
    progress.begin({ label: 'comparing', unit: 'keys' });
    const { revision: presentRevision } = await store.kv.range({ prefix, limit: 1, keysOnly: true });
    const present = store.kv.scan({ prefix, revision: presentRevision });
    const scope = { prefix, isOnlyMissing: options.onlyMissing === true };
    return {
      plan: await UndoPlan.of(past, present, scope, () => progress.add(1)),
      source,
      revision,
      rerunFlag,
      presentRevision,
    };
  };

  if (file !== undefined) {
    const comparison = await compareWith('file', file.revision, file.keys);
    // Keys that only come back replace nothing, so even a wrong file loses no data.
    const { change, delete: deletions } = comparison.plan.counts;
    return { ...comparison, isSuspect: file.isSuspectFor(identity.clusterId) && change + deletions > 0 };
  }

  const { checkRevision, checkCompetingTimelines: checkRivals, checkTime } = await import('./check-target.js');
  const flags = { envFile: options.envFile };
  const anomalies = await (await import('./anomalies.js')).findAnomalies(context, flags);
  const timeMs = options.at === undefined ? undefined : floorToSecond(options.at);
  let isSuspect = options.revision !== undefined && checkRevision(context, anomalies, options.revision);

  let revision: number | undefined;
  let historyProblem: string;
  try {
    revision = (await resolveRevision(context, options)) as number;
    if (timeMs !== undefined) isSuspect = await checkTime(context, anomalies, timeMs, revision);
    return { ...(await compareWith('history', revision, store.kv.scan({ prefix, revision }))), isSuspect };
  } catch (error) {
    if (error instanceof BeforeHistoryFailure) [historyProblem, revision] = [error.message, undefined];
    else if (error instanceof StoreError && error.code === 'compacted') {
      historyProblem = `revision ${revision} has been compacted`;
    } else throw error;
  }

  const { readBackup } = await import('./from-backup.js');
  const target =
    revision === undefined
      ? ({ kind: 'time', timeMs: timeMs ?? 0 } as const)
      : ({ kind: 'revision', revision } as const);
  const past = await readBackup(context, { flags, target, prefix, historyProblem }, progress);
  if (timeMs !== undefined) {
    isSuspect ||= await checkRivals(context, anomalies, timeMs, (sinceMs) => past.timeMs < sinceMs);
  }

  // The cluster's own timeline may have other writes under an earlier timeline's revision.
  const byTime =
    past.isEarlierTimeline && target.kind === 'time' ? `--at ${new Date(target.timeMs).toISOString()}` : undefined;
  return {
    ...(await compareWith('backup', past.revision, past.keys, byTime)),
    isSuspect: isSuspect || past.isSuspect,
  };
}

async function show(
  { context: { io }, options }: UndoContext,
  { plan, source, revision, presentRevision }: Comparison,
): Promise<void> {
  if (options.json === true) {
    await printLines(io, plan, jsonOf);
    return;
  }
  const shown = await printLines(io, options.dryRun === true ? plan : firstOfEachKind(plan), lineOf);
  const hidden = plan.writes + plan.counts.leased + plan.counts.recipe - shown;
  if (hidden > 0) io.out(`and ${hidden} more, which --dry-run lists\n`);
  io.out(`from revision ${presentRevision} back to ${revision}, read from the ${source}: ${summaryOf(plan)}\n`);
}

/** Yields the first SHOWN_MAX differences of each kind, so that a thousand restored keys cannot hide one deletion. */
function* firstOfEachKind(plan: UndoPlan): Generator<UndoWrite> {
  const seen: Partial<Record<UndoKind, number>> = {};
  for (const difference of plan) {
    const count = (seen[difference.kind] ?? 0) + 1;
    seen[difference.kind] = count;
    if (count <= SHOWN_MAX) yield difference;
  }
}

async function warnOfQueues({ context, store, prefix }: UndoContext, plan: UndoPlan): Promise<void> {
  // The warning is optional, so skip it if the user may not list the queues.
  const names = await store.queues({ prefix: prefix.toString() }).catch(() => []);
  if (names.length === 0) return;
  const untouched = new Set(names);
  for (const difference of plan) {
    const key = difference.key.toString();
    const end = key.lastIndexOf('/jobs/');
    if (end < 0 || !isWrite(difference) || !untouched.delete(key.slice(0, end))) continue;
    context.io.err(
      `quorate: warning: ${printable(key.slice(0, end))} is a queue: restored jobs will run again, and deleted jobs will never run\n`,
    );
  }
}

async function confirm(io: CliIo, plan: UndoPlan): Promise<void> {
  if (io.ask === undefined) {
    throw new CliFailure(EXIT.usage, 'nothing was changed: cannot ask for confirmation without a terminal; add --yes');
  }
  const reply = await io.ask(`Write ${pluralize(plan.writes, 'key')}? [y/N] `);
  if (!/^y(?:es)?$/i.test(reply.trim())) throw new CliFailure(EXIT.failed, 'nothing was changed');
}

/** Whether a rerun could still read the target revision. `unknown` means that the check failed. */
type RevisionAvailability = 'readable' | 'compacted' | 'unknown';

async function probeTargetRevision(
  { store, prefix }: UndoContext,
  { source, revision }: Comparison,
): Promise<RevisionAvailability> {
  if (source !== 'history') return 'readable';
  try {
    await store.kv.range({ prefix, revision, limit: 1, keysOnly: true, deadlineMs: PROBE_TIMEOUT_MS });
    return 'readable';
  } catch (error) {
    return error instanceof StoreError && error.code === 'compacted' ? 'compacted' : 'unknown';
  }
}

/**
 * Returns the `mayRetry` of an undo. The undo's own writes add to the history, so the plan may be the last copy of the
 * old values. The command therefore retries every transient failure, unless a rerun is safe: nothing has been written,
 * and the target revision is still readable.
 */
function createRetryPolicy(run: UndoContext, comparison: Comparison, hasWritten: () => boolean) {
  let lastReported: string | undefined;
  return async (error: unknown): Promise<boolean> => {
    if (!(error instanceof StoreError)) return false;
    const isFull = error.code === 'no-space';
    if (isFull ? comparison.source !== 'history' : error.kind !== 'unavailable' && error.kind !== 'outcome-unknown') {
      return false;
    }

    const hasBegun = lastReported !== undefined || hasWritten() || error.kind === 'outcome-unknown';
    if (!hasBegun) {
      const past = await probeTargetRevision(run, comparison);
      if (past === 'readable' || (past === 'unknown' && !isFull)) return false;
    }

    const awaited = isFull ? 'free space' : 'the cluster';
    if (lastReported !== awaited) {
      lastReported = awaited;
      const reason =
        comparison.source === 'history'
          ? ', because this command may hold the only remaining copy of the old values'
          : '';
      run.context.io.err(
        `quorate: ${isFull ? quotaMessageOf(error) : error.message}; waiting for ${awaited}${reason}\n`,
      );
    }

    await sleep(RETRY_MS);
    return true;
  };
}

/** Tells the user how to finish an incomplete undo. */
function adviceOf(past: RevisionAvailability, isSaved: boolean, { revision, rerunFlag }: Comparison): string {
  if (past === 'compacted') {
    return `revision ${revision} has been compacted, so the remaining keys can be restored only from the data saved above`;
  }
  const rerun = `to revert the rest, run this command again with ${rerunFlag}`;
  return isSaved ? `${rerun}, or use the data saved above if that revision has been compacted` : rerun;
}

function quotaMessageOf(error: StoreError): string {
  return isFullEtcd(error) ? storeFailure(error).message : 'the store has reached its quota: raise QUORATE_QUOTA';
}

function failureOf(cause: StoreError, { source }: Comparison, rest: string): CliFailure {
  const { exitCode, message } = storeFailure(cause);
  // The usual advice for a full store is a compaction, which would discard the history needed to finish the undo.
  const caution = source === 'history' ? ', and do not compact' : '';
  const reason = cause.code === 'no-space' ? `${quotaMessageOf(cause)}${caution}` : message;
  // The exit code for an unreachable cluster promises that nothing was changed, but an earlier attempt may have lost
  // its response.
  return new CliFailure(exitCode === EXIT.unavailable ? EXIT.failed : exitCode, `${reason}. ${rest}`, { cause });
}

async function applyPlan(run: UndoContext, comparison: Comparison): Promise<void> {
  const { context, options, store } = run;
  const { io } = context;
  const { plan, rerunFlag, source, revision, presentRevision } = comparison;
  const unwritten = new PendingWrites(plan);
  const [conflicts, tooLarge]: [UndoWrite[], UndoWrite[]] = [[], []];
  let [written, isStopped] = [0, false];

  const saveRest = (): void => {
    saveUnwritten(io, revision, 'were not put back', unwritten.drain());
    saveUnwritten(io, revision, 'are too large', tooLarge);
    saveUnwritten(io, revision, 'were changed concurrently', conflicts);
  };
  const removeHandlers = onStopSignals(['SIGINT', 'SIGTERM', 'SIGHUP'], () => {
    isStopped = true;
  });
  // Also save at exit, because a second signal ends the process at once.
  if (source === 'history') process.once('exit', saveRest);

  let failure: { readonly cause: unknown } | undefined;
  await withProgress(io, { label: 'writing', unit: 'keys', total: plan.writes }, (progress) =>
    write(store, unwritten, {
      isStopped: () => isStopped,
      onWritten: (count, changed) => {
        written += count;
        conflicts.push(...changed);
        progress.add(count + changed.length);
        for (const { key } of changed) io.err(`! ${keyText(key)}  skipped: changed meanwhile\n`);
      },
      onTooLarge: (one) => {
        tooLarge.push(one);
        io.err(`! ${keyText(one.key)}  skipped: too large for a transaction\n`);
      },
      mayRetry: createRetryPolicy(run, comparison, () => written > 0),
    }),
  ).catch((cause: unknown) => {
    failure = { cause };
  });

  const isUnfinished = written + conflicts.length + tooLarge.length < plan.writes;
  const past = written < plan.writes ? await probeTargetRevision(run, comparison) : 'readable';
  // Save even if the target revision is still readable: the undo's own writes may trigger its compaction a moment
  // later.
  const isAtRisk = source === 'history' && (written > 0 || isStopped || conflicts.length > 0);
  const isSaved = past !== 'readable' || (isAtRisk && (isUnfinished || tooLarge.length + conflicts.length > 0));

  process.off('exit', saveRest);
  try {
    if (isSaved) saveRest();
    await requireSameCluster(run, comparison, isUnfinished ? undefined : [...conflicts, ...tooLarge]);
  } finally {
    removeHandlers();
  }

  const rest = `${written} of ${pluralize(plan.writes, 'key was', 'keys were')} put back; ${adviceOf(past, isSaved, comparison)}`;
  if (failure !== undefined) {
    throw failure.cause instanceof StoreError ? failureOf(failure.cause, comparison, rest) : failure.cause;
  }
  if (isUnfinished) throw new CliFailure(EXIT.failed, `interrupted. ${rest}`);

  const text = `put back ${pluralize(written, 'key')}; the state before this undo is revision ${presentRevision}\n`;
  print(io, options, { source, revision, presentRevision, ...plan.counts, written, conflicts: conflicts.length }, text);

  if (tooLarge.length > 0) {
    const values = isSaved
      ? `their values at revision ${revision} were saved above`
      : `${rerunFlag} --dry-run --json lists their values`;
    throw new CliFailure(
      EXIT.failed,
      `${pluralize(tooLarge.length, 'key is', 'keys are')} too large for a transaction and must be restored individually with a put request; ${values}`,
    );
  }
  if (conflicts.length > 0) {
    throw new CliFailure(
      EXIT.failed,
      `${pluralize(conflicts.length, 'key was', 'keys were')} changed concurrently and not reverted`,
    );
  }
}
