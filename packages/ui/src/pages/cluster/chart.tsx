/**
 * A chart of two series over time, headed by their present values, or by those under the pointer. uPlot is loaded with
 * the first chart.
 */
import { signal } from '@preact/signals';
import type { ComponentChildren, VNode } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import type UPlot from 'uplot';
import { formatAge } from '../../common/format.js';
import { theme } from '../../common/preferences.js';

const HEIGHT = 120;
const DARK = matchMedia('(prefers-color-scheme: dark)');
/** The index under the pointer, in whichever chart that is. All charts have the same times. */
const hoveredIndex = signal<number | undefined>(undefined);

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
  /** The y-axis ends at a multiple of this value, and at least at this value. */
  readonly unit: number;
  readonly note?: ComponentChildren;
  /** The text that replaces a chart without values. */
  readonly empty: string;
}

/**
 * Returns the y-axis maximum: the first of 1, 2, 4, 6, 10, 20 … units that no value exceeds. Bytes go in powers of two.
 */
function axisMaxOf({ series, unit }: ChartProps): number {
  const max = Math.max(0, ...series.flatMap(({ values }) => values.map((value) => value ?? 0)));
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
      const value = getComputedStyle(box.closest('figure')?.querySelector(selector) ?? box).color;
      return alpha === 1 ? value : `color-mix(in srgb, ${value} ${100 * alpha}%, transparent)`;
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
    padding: [1, 0, 1, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false, y: false }, points: { show: false }, sync: { key: 'overview' } },
    hooks: {
      setCursor: [
        ({ cursor }): void => {
          hoveredIndex.value = cursor.idx ?? undefined;
        },
      ],
    },
    scales: {
      x: { time: false, range: () => [-latest.current.spanSeconds, 0] },
      y: { range: () => [0, axisMaxOf(latest.current)] },
    },
    // The labels are HTML, so that they follow the theme and take no width from the lines.
    axes: [{ show: false }, { show: false }],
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
    const redraw = (): void => made?.redraw();

    import('uplot').then(
      ({ default: Plot }) => {
        if (isGone) return;
        made = new Plot(optionsOf(element, latest), dataOf(latest.current), element);
        resizing.observe(element);
        DARK.addEventListener('change', redraw);
        setPlot(made);
      },
      () => setFailed(true),
    );

    return () => {
      isGone = true;
      resizing.disconnect();
      DARK.removeEventListener('change', redraw);
      made?.destroy();
      hoveredIndex.value = undefined;
    };
  }, []);

  useEffect(() => plot?.setData(dataOf(props)), [plot, times, theme.value]);

  const index = Math.min(hoveredIndex.value ?? Infinity, times.length - 1);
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
      <div class="plot" aria-hidden="true">
        <div ref={box} style={{ height: `${HEIGHT}px` }} />
        {!isEmpty && <span class="label">{format(axisMaxOf(props))}</span>}
      </div>
      <div class="times label" aria-hidden="true">
        <span>{formatAge(1000 * props.spanSeconds)} ago</span>
        <span>now</span>
      </div>
      {(isEmpty || hasFailed) && <p class="label">{hasFailed ? 'The chart could not be loaded' : empty}</p>}
    </figure>
  );
}
