/** A chart of two series over time, headed by their present values, or by those under the pointer. uPlot is loaded with the first chart. */
import { signal } from '@preact/signals';
import type { ComponentChildren, VNode } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import type UPlot from 'uplot';
import { formatAge } from '../../common/format.js';
import { theme } from '../../common/preferences.js';

const HEIGHT = 104;
/** The index under the pointer, in whichever chart that is. All charts have the same times. */
const pointed = signal<number | undefined>(undefined);

export interface Series {
  readonly label: string;
  readonly values: readonly (number | null)[];
}

export interface ChartProps {
  readonly title: string;
  /** Seconds before the latest point, as negative numbers. */
  readonly times: readonly number[];
  readonly spanSeconds: number;
  /** The main series, and a second one in grey. */
  readonly series: readonly [Series, Series];
  readonly format: (value: number) => string;
  /** The lowest top of the axis, and the base of its steps. */
  readonly unit: number;
  readonly note?: ComponentChildren;
  /** The text that replaces a chart without values. */
  readonly empty: string;
}

/** Returns the first of 1, 2, 4, 10, 20, 40 … units that is at least `max`. Bytes go in powers of two. */
function topOf(max: number, unit: number): number {
  const units = Math.max(1, max / unit);
  if (unit === 1024) return unit * 2 ** Math.ceil(Math.log2(units));
  const decade = 10 ** Math.floor(Math.log10(units));
  return unit * decade * ([1, 2, 4, 6].find((step) => step * decade >= units) ?? 10);
}

function optionsOf(box: HTMLElement, latest: { readonly current: ChartProps }): UPlot.Options {
  // A canvas knows no CSS variables, so the colours are read from the elements around it.
  const color =
    (selector: string, alpha = 1): (() => string) =>
    () => {
      const value = getComputedStyle(box.parentElement?.querySelector(selector) ?? box).color;
      return alpha === 1 ? value : `color-mix(in srgb, ${value} ${100 * alpha}%, transparent)`;
    };
  const axis = {
    stroke: color('figcaption'),
    font: `11px ${getComputedStyle(box).fontFamily}`,
    ticks: { show: false },
    gap: 4,
  };
  // A value between two gaps has no line, so it gets a dot.
  const points = (selector: string): UPlot.Series.Points => ({
    show: true,
    size: 3,
    width: 0,
    fill: color(selector),
    filter: (plot, series) => {
      const values = Array.from(plot.data[series] ?? []);
      return values.flatMap((value, at) =>
        value !== null && (values[at - 1] ?? values[at + 1] ?? null) === null ? at : [],
      );
    },
  });
  return {
    width: box.clientWidth,
    height: HEIGHT,
    padding: [8, 12, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false, y: false }, points: { show: false }, sync: { key: 'overview' } },
    hooks: {
      setCursor: [
        ({ cursor }): void => {
          pointed.value = cursor.idx ?? undefined;
        },
      ],
    },
    scales: {
      x: { time: false, range: () => [-latest.current.spanSeconds, 0] },
      y: { range: (_, __, max) => [0, topOf(max ?? 0, latest.current.unit)] },
    },
    axes: [
      {
        ...axis,
        size: 20,
        grid: { show: false },
        splits: (_, __, min) => [min, min / 2, 0],
        values: (_, splits) => splits.map((at) => (at === 0 ? 'now' : `−${formatAge(-1000 * at)}`)),
      },
      {
        ...axis,
        size: 52,
        grid: { stroke: color('figcaption', 0.16), width: 1 },
        splits: (_, __, ___, max) => [0, max / 2, max],
        values: (_, splits) => splits.map((value) => (value === 0 ? '0' : latest.current.format(value))),
      },
    ],
    series: [
      {},
      { stroke: color('.neutral > i'), width: 1.25, points: points('.neutral > i') },
      { stroke: color('.accent > i'), fill: color('.accent > i', 0.1), width: 1.5, points: points('.accent > i') },
    ],
  };
}

function dataOf({ times, series: [main, second] }: ChartProps): UPlot.AlignedData {
  return [[...times], [...second.values], [...main.values]];
}

export function Chart(props: ChartProps): VNode {
  const { title, times, series, format, note, empty } = props;
  const box = useRef<HTMLDivElement>(null);
  const latest = useRef(props);
  latest.current = props;
  const [plot, setPlot] = useState<UPlot | undefined>(undefined);
  const [hasFailed, setFailed] = useState(false);
  useEffect(() => {
    const element = box.current as HTMLDivElement;
    let made: UPlot | undefined;
    let isGone = false;
    const resizing = new ResizeObserver(() => made?.setSize({ width: element.clientWidth, height: HEIGHT }));
    import('uplot').then(
      ({ default: Plot }) => {
        if (isGone) return;
        made = new Plot(optionsOf(element, latest), dataOf(latest.current), element);
        resizing.observe(element);
        setPlot(made);
      },
      () => setFailed(true),
    );
    return () => {
      isGone = true;
      resizing.disconnect();
      made?.destroy();
      pointed.value = undefined;
    };
  }, []);
  useEffect(() => plot?.setData(dataOf(props)), [plot, times, theme.value]);
  const index = Math.min(pointed.value ?? Infinity, times.length - 1);
  const agoSeconds = -(times[index] ?? 0);
  const isEmpty = series.every(({ values }) => values.every((value) => value === null));
  return (
    <figure class="cluster-chart">
      <figcaption class="label">
        <span>{title}</span>
        <span>{agoSeconds >= 1 ? `${formatAge(1000 * agoSeconds)} ago` : note}</span>
      </figcaption>
      <div class="values">
        {series.map(({ label, values }, at) => {
          const value = values[index] ?? null;
          return (
            <div key={label}>
              <span class={value === null ? 'figure muted' : 'figure'}>{value === null ? '–' : format(value)}</span>
              <span class={at === 0 ? 'label accent' : 'label neutral'}>
                <i />
                {label}
              </span>
            </div>
          );
        })}
      </div>
      <div class="plot" ref={box} aria-hidden="true" style={{ height: `${HEIGHT}px` }} />
      {(isEmpty || hasFailed) && <p class="label">{hasFailed ? 'The chart could not be loaded' : empty}</p>}
    </figure>
  );
}
