/**
 * Computes rates and percentiles from the members' counters and histograms. A value is null where it is not known:
 * while the page was hidden or disconnected, or while no request was timed. A member's counters are compared only if it
 * has not restarted in between.
 */
import type { Histogram, MemberStats, Overview } from '../../protocol/cluster.js';

/** Number of seconds over which a point is computed. */
export const WINDOW_SECONDS = 5;
/** Two overviews that are more than this many milliseconds apart leave a gap in the charts. */
const GAP_MS = 4000;

type HistogramName = 'writeSeconds' | 'readSeconds' | 'syncSeconds';
/** One member's statistics at the start and at the end of a window. */
type Change = readonly [before: MemberStats, after: MemberStats];

export interface Point {
  readonly writes: number | null;
  readonly reads: number | null;
  readonly writeP50: number | null;
  readonly writeP99: number | null;
  readonly readP50: number | null;
  readonly readP99: number | null;
  readonly storeBytes: number | null;
  readonly liveBytes: number | null;
}

function processRunIdOf({ members, selfId }: Overview): number | undefined {
  return members.find(({ id }) => id === selfId)?.figures?.run;
}

export function isGap(before: Overview, after: Overview): boolean {
  return after.clockMs - before.clockMs > GAP_MS || processRunIdOf(before) !== processRunIdOf(after);
}

/** Returns up to `seconds` + 1 overviews that end with the one at `index`, and have no gap between them. */
export function windowOf(
  samples: readonly { readonly overview: Overview }[],
  index: number,
  seconds: number = WINDOW_SECONDS,
): readonly Overview[] {
  const window = samples.slice(Math.max(0, index - seconds), index + 1).map(({ overview }) => overview);
  const start = window.findLastIndex((overview, at) => at > 0 && isGap(window[at - 1] as Overview, overview));
  return window.slice(Math.max(0, start));
}

function changesIn(window: readonly Overview[], only?: string): readonly Change[] {
  return (window.at(-1)?.members ?? []).flatMap(({ id, figures: after }): Change[] => {
    if (after === undefined || (only !== undefined && id !== only)) return [];
    const before = window
      .map(({ members }) => members.find((member) => member.id === id)?.figures)
      .find((figures) => figures?.run === after.run);
    return before !== undefined && before.uptimeMs < after.uptimeMs ? [[before, after]] : [];
  });
}

/** Returns a percentile in milliseconds, interpolated within its bucket as Prometheus does. */
export function percentile({ bounds, cumulative }: Histogram, share: number): number | null {
  const rank = share * (cumulative.at(-1) ?? 0);
  if (rank <= 0) return null;
  const bucket = cumulative.findIndex((count) => count >= rank);
  const [low, below] = [bounds[bucket - 1] ?? 0, cumulative[bucket - 1] ?? 0];
  const high = bounds[bucket] ?? low;
  return 1000 * (low + ((high - low) * (rank - below)) / ((cumulative[bucket] ?? rank) - below));
}

/** Returns the durations that all members, or one member, recorded within the window. */
export function durationsIn(window: readonly Overview[], name: HistogramName, memberId?: string): Histogram {
  const changes = changesIn(window, memberId);
  const { bounds = [], cumulative = [] } = changes[0]?.[1][name] ?? {};
  const countAt = (figures: MemberStats, bucket: number): number => figures[name].cumulative[bucket] ?? 0;
  return {
    bounds,
    cumulative: cumulative.map((_, bucket) =>
      changes.reduce((sum, [before, after]) => sum + countAt(after, bucket) - countAt(before, bucket), 0),
    ),
  };
}

/**
 * Returns the statistics of the member that has applied the most. A member that catches up would show old writes as new
 * ones.
 */
export function mostUpToDateStats({ members }: Overview): MemberStats | undefined {
  return members
    .flatMap(({ figures }) => figures ?? [])
    .toSorted((left, right) => right.appliedIndex - left.appliedIndex)[0];
}

function writeRateIn(window: readonly Overview[]): number | null {
  const [first, last] = [window[0], window.at(-1)];
  if (first === undefined || last === undefined || first === last) return null;
  const revisions = (mostUpToDateStats(last)?.revision ?? 0) - (mostUpToDateStats(first)?.revision ?? 0);
  return revisions < 0 ? null : (1000 * revisions) / (last.clockMs - first.clockMs);
}

export function pointOf(window: readonly Overview[]): Point {
  const changes = changesIn(window);
  const [writeTimes, readTimes] = [durationsIn(window, 'writeSeconds'), durationsIn(window, 'readSeconds')];
  const last = window.at(-1);
  const store = last && mostUpToDateStats(last);
  const reads = changes.reduce(
    (sum, [before, after]) => sum + (1000 * (after.reads - before.reads)) / (after.uptimeMs - before.uptimeMs),
    0,
  );

  return {
    writes: writeRateIn(window),
    reads: changes.length === 0 ? null : reads,
    writeP50: percentile(writeTimes, 0.5),
    writeP99: percentile(writeTimes, 0.99),
    readP50: percentile(readTimes, 0.5),
    readP99: percentile(readTimes, 0.99),
    storeBytes: store?.storeBytes ?? null,
    liveBytes: store === undefined ? null : store.storeBytes - store.historyBytes,
  };
}

/**
 * Returns a member's lag in milliseconds: a lower bound, from the page's samples, on the age of its oldest missing
 * committed entry.
 */
export function lagMsOf(
  samples: readonly { readonly atMs: number; readonly overview: Overview }[],
  lag: number,
): number {
  const last = samples.at(-1);
  if (last === undefined) return 0;
  const applied = (mostUpToDateStats(last.overview)?.commitIndex ?? 0) - lag;
  const first = samples.find(({ overview }) => (mostUpToDateStats(overview)?.commitIndex ?? 0) > applied) ?? last;
  return last.atMs - first.atMs;
}
