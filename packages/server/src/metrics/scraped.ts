/**
 * Metrics computed at scrape time from existing counters, so they cost nothing between scrapes. Each metric is defined
 * by a row in a table.
 *
 * A scrape has thousands of lines, so the formatted text of each label object is cached. The cache is keyed by object
 * identity. To benefit from the cache, a row should return the same label objects on every scrape.
 */
import type { HistogramSnapshot } from '@quorate/member';

export type Labels = Readonly<Record<string, string | number>>;

export interface Sample {
  readonly value: number | HistogramSnapshot;
  readonly labels?: Labels;
  /** Appended to the metric's name, such as `_sum`. */
  readonly suffix?: string;
}

export type MetricType = 'counter' | 'gauge' | 'histogram' | 'summary';

export type MetricRow<Source> = readonly [
  name: string,
  type: MetricType,
  help: string,
  read: (source: Source) => Sample['value'] | readonly Sample[],
  /**
   * Names of the samples' labels, for docs/reference/metrics.md. A histogram's `le` and a summary's `quantile` are left
   * out.
   */
  labels?: readonly string[],
];

/** A metric in Prometheus' text format. */
export type Metric = () => string;

/** Creates one metric for each row of a metric table. The metrics have no samples while `source` returns undefined. */
export function metricsOf<Source>(
  rows: readonly MetricRow<Source>[],
  source: () => Source | undefined,
): readonly Metric[] {
  return rows.map((row) => () => {
    const from = source();
    return headOf(row) + (from === undefined ? '' : linesOf(row, from));
  });
}

export function headOf([name, type, help]: MetricRow<never>): string {
  return `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n`;
}

export function linesOf<Source>([name, , , read]: MetricRow<Source>, source: Source): string {
  const found = read(source);
  let text = '';
  for (const sample of isSamples(found) ? found : [{ value: found }]) text += sampleText(name, sample);
  return text;
}

function isSamples(found: Sample['value'] | readonly Sample[]): found is readonly Sample[] {
  return Array.isArray(found);
}

const NO_LABELS: Labels = {};

function sampleText(name: string, { value, labels = NO_LABELS, suffix = '' }: Sample): string {
  if (typeof value === 'number') return `${name}${suffix}${labelsText(labels)} ${value}\n`;
  const { bounds, cumulative, sum } = value;
  let text = '';
  for (const [index, bucket] of bucketLabels(bounds, labels).entries()) {
    text += `${name}_bucket${labelsText(bucket)} ${cumulative[index] ?? 0}\n`;
  }
  const all = labelsText(labels);
  return `${text}${name}_sum${all} ${sum}\n${name}_count${all} ${cumulative[bounds.length] ?? 0}\n`;
}

const BUCKET_LABEL_CACHE = new WeakMap<Labels, WeakMap<readonly number[], readonly Labels[]>>();

function bucketLabels(bounds: readonly number[], labels: Labels): readonly Labels[] {
  let byBounds = BUCKET_LABEL_CACHE.get(labels);
  if (byBounds === undefined) {
    byBounds = new WeakMap();
    BUCKET_LABEL_CACHE.set(labels, byBounds);
  }
  let buckets = byBounds.get(bounds);
  if (buckets === undefined) {
    buckets = [...bounds, '+Inf'].map((le) => ({ le, ...labels }));
    byBounds.set(bounds, buckets);
  }
  return buckets;
}

const LABEL_TEXT_CACHE = new WeakMap<Labels, string>();

function labelsText(labels: Labels): string {
  let text = LABEL_TEXT_CACHE.get(labels);
  if (text === undefined) {
    const pairs = Object.entries(labels).map(([label, value]) => `${label}="${escaped(String(value))}"`);
    text = pairs.length === 0 ? '' : `{${pairs.join(',')}}`;
    LABEL_TEXT_CACHE.set(labels, text);
  }
  return text;
}

function escaped(value: string): string {
  return value.replaceAll('\\', '\\\\').replaceAll('"', '\\"').replaceAll('\n', '\\n');
}
