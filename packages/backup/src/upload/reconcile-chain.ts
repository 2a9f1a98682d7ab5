/**
 * Corrects the leader's view of its backup chain (a full backup and the log files after it) with a listing of the
 * bucket.
 */
import type { Timeline } from '../read/catalog.js';
import { isSuspect, isUsable } from '../read/full-backups.js';
import type { LogFileRun } from '../read/log-runs.js';
import { hasUnprovenOrigin } from '../read/ownership.js';
import type { RestoreCheckResult } from '../read/restorable.js';
import type { BackupChain } from './chain.js';
import type { LeaderContext } from './context.js';

/** Marks the chain as restorable if a restore would reach `expectedIndex`, and otherwise requests a new full backup. */
export function reconcileChain(
  { archive, report }: LeaderContext,
  chain: BackupChain,
  { fulls, runs, notes }: Timeline,
  { reader, reachableIndex, problem }: RestoreCheckResult,
  expectedIndex: number,
): void {
  const { state } = chain;
  if (state.kind !== 'unchecked' && state.kind !== 'restorable') return;

  const full = reader?.full;
  if (full === undefined || reachableIndex < expectedIndex) {
    report.uploadedIndex = reachableIndex;
    const gap =
      problem?.kind === 'damaged'
        ? problem.message
        : `the entries after index ${reachableIndex} are missing from the bucket`;
    // The previous leader may have died during the first full backup. Nothing was restorable then, so there is no loss
    // to report.
    const wasNeverRestorable = full === undefined && state.kind === 'unchecked';
    chain.requestFullBackup(state.log, wasNeverRestorable ? undefined : gap);
  } else if (hasUnprovenOrigin(full, notes)) {
    // A clone of this cluster may have written the full backup. With a new one, the latest state restores correctly.
    chain.requestFullBackup(state.log);
  } else {
    const hasSameBase = state.kind === 'restorable' && state.full.index === full.index;
    const logBytes = hasSameBase ? state.logBytes : state.log.bytes - estimateBytesAfter(runs, full.index);
    const isOutdated = full.keyId !== archive.keyId || fulls.filter(isUsable).slice(-1).some(isSuspect);
    chain.becomeRestorable(state.log, { full, logBytes, isOutdated });
  }
}

/** Estimates the stored size of the log entries after `index`. */
function estimateBytesAfter(runs: readonly LogFileRun[], index: number): number {
  const fractionAfter = ({ first, last }: LogFileRun): number =>
    Math.max(0, last - Math.max(first - 1, index)) / (last - first + 1);
  return runs.reduce((sum, run) => sum + run.bytes * fractionAfter(run), 0);
}
