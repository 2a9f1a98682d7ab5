/** The Overview's four charts, on one time axis that grows to ten minutes while the page is open. */
import type { VNode } from 'preact';
import { formatDuration, formatNumber, formatSize } from '../../common/format.js';
import { samples, type TimedOverview } from '../../common/overview.js';
import { Chart, type Series } from './chart.js';
import { isGap, mostUpToDateStats, type Point, pointOf, windowOf } from './rates.js';

const SPAN_SECONDS_MIN = 10;
const pointCache = new WeakMap<TimedOverview, Point>();

function formatRate(value: number): string {
  if (value >= 10_000) return `${formatNumber(Math.round(value / 100) / 10)}k`;
  return formatNumber(value < 10 ? value : Math.round(value));
}

/** Returns a row for each sample, and an empty one in each gap, which breaks the lines there. */
function rowsOf(all: readonly TimedOverview[]): readonly { readonly atMs: number; readonly point?: Point }[] {
  return all.flatMap((sample, index) => {
    const point = pointCache.get(sample) ?? pointOf(windowOf(all, index));
    pointCache.set(sample, point);
    const [row, before] = [{ atMs: sample.atMs, point }, all[index - 1]];
    return before !== undefined && isGap(before.overview, sample.overview)
      ? [{ atMs: (before.atMs + row.atMs) / 2 }, row]
      : row;
  });
}

export function Charts(): VNode {
  const last = samples.value.at(-1);
  const rows = rowsOf(samples.value);
  const times = rows.map(({ atMs }) => (atMs - (last?.atMs ?? 0)) / 1000);
  const axis = { times, spanSeconds: Math.max(SPAN_SECONDS_MIN, -(times[1] ?? 0)) };

  const series = (label: string, name: keyof Point): Series => ({
    label,
    values: rows.map(({ point }) => point?.[name] ?? null),
  });
  const store = last && mostUpToDateStats(last.overview);
  const share = store?.quotaBytes && (100 * store.storeBytes) / store.quotaBytes;

  return (
    <div class="cluster-charts">
      <Chart
        {...axis}
        title="Requests per second"
        series={[series('writes', 'writes'), series('reads', 'reads')]}
        format={formatRate}
        unit={2}
        empty="Measuring"
      />
      <Chart
        {...axis}
        title="Write latency"
        series={[series('median', 'writeP50'), series('99th percentile', 'writeP99')]}
        format={formatDuration}
        unit={1}
        empty="No writes yet"
      />
      <Chart
        {...axis}
        title="Read latency"
        series={[series('median', 'readP50'), series('99th percentile', 'readP99')]}
        format={formatDuration}
        unit={1}
        empty="No linearizable reads yet"
      />
      <Chart
        {...axis}
        title="Memory"
        series={[series('keys and values', 'liveBytes'), series('with history', 'storeBytes')]}
        format={formatSize}
        unit={1024}
        note={share === undefined ? 'no quota' : `${share < 1 ? 'under 1' : Math.round(share)} % of the quota`}
        empty="Measuring"
      />
    </div>
  );
}
