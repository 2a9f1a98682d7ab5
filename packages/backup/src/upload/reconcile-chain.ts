/** Corrects the leader's view of its backup chain (a full backup and the log files after it) with a listing of the bucket. */
import type { Timeline } from '../read/catalog.js';
import { isSuspect, isUsable } from '../read/fulls.js';
import { isUnproven } from '../read/ownership.js';
import type { RestoreVerdict } from '../read/restorable.js';
import type { LogRun } from '../read/runs.js';
import type { Chain } from './chain.js';
import type { LeaderContext } from './context.js';

/** Marks the chain as restorable if a restore would reach `expectedIndex`, and otherwise requests a new full backup. */
export function reconcileChain(
  { archive, report }: LeaderContext,
  chain: Chain,
  { fulls, runs, notes }: Timeline,
  { reading, reach, problem }: RestoreVerdict,
  expectedIndex: number,
): void {
  const { state } = chain;
  if (state.kind !== 'unchecked' && state.kind !== 'restorable') return;
  const full = reading?.full;
  if (full === undefined || reach < expectedIndex) {
    report.uploadedIndex = reach;
    const gap = problem?.kind === 'damaged' ? problem.message : `the bucket lacks the entries after index ${reach}`;
    // The previous leader may have died during the first full backup. Nothing was restorable then, so there is no loss to report.
    const wasNeverRestorable = full === undefined && state.kind === 'unchecked';
    chain.requireFull(state.log, wasNeverRestorable ? undefined : gap);
  } else if (isUnproven(full, notes)) {
    // A clone of this cluster may have written the full backup. With a new one, the latest state restores correctly.
    chain.requireFull(state.log);
  } else {
    const hasSameBase = state.kind === 'restorable' && state.full.index === full.index;
    const logBytes = hasSameBase ? state.logBytes : state.log.bytes - estimateBytesAfter(runs, full.index);
    const isOutdated = full.keyId !== archive.keyId || fulls.filter(isUsable).slice(-1).some(isSuspect);
    chain.becomeRestorable(state.log, { full, logBytes, isOutdated });
  }
}

/** Estimates the stored size of the log entries after `index`. */
function estimateBytesAfter(runs: readonly LogRun[], index: number): number {
  const fractionAfter = ({ first, last }: LogRun): number =>
    Math.max(0, last - Math.max(first - 1, index)) / (last - first + 1);
  return runs.reduce((sum, run) => sum + run.bytes * fractionAfter(run), 0);
}
