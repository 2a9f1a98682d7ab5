/**
 * Draws a call tree as an SVG flame chart with tooltips, or as indented text. In the chart, each function is a bar
 * below its caller, and the bar's width shows the CPU time of the function and its callees.
 */
import { ANONYMOUS, AREAS, type Area, type Call } from './call-tree.js';

const WIDTH = 1400;
const TOP = 52;
const ROW_HEIGHT = 17;
const FONT_WIDTH = 6.4;
/** Minimum bar width in pixels. Narrower bars are omitted, because there are thousands of them. */
const BAR_MIN = 0.6;
const LEGEND_COLUMN = 92;

/** Returns a code area's colour. Areas that are adjacent in AREAS get clearly different hues. */
function colour(area: Area): string {
  return `hsl(${(AREAS.indexOf(area) * 137) % 360} 62% 74%)`;
}

/** Returns the function's name, or its file and line if it is anonymous. */
function labelOf({ name, place }: Call): string {
  return name === ANONYMOUS ? place.slice(place.lastIndexOf('/') + 1) : name;
}

function escaped(text: string): string {
  return text.replace(/&/g, '&amp;').replace(/</g, '&lt;').replace(/>/g, '&gt;');
}

/** Draws the chart as SVG. `micros` is the root function's CPU time per request. */
export function flameChart(root: Call, micros: number, title: string): string {
  const bars: string[] = [];
  let depthMax = 0;

  const draw = (call: Call, x: number, depth: number): void => {
    const width = (call.total / root.total) * WIDTH;
    if (width < BAR_MIN) return;
    depthMax = Math.max(depthMax, depth);

    const y = TOP + depth * ROW_HEIGHT;
    const label = escaped(labelOf(call).slice(0, Math.max(0, Math.floor((width - 4) / FONT_WIDTH))));
    const about = `${call.name} ${call.place}\n${call.area}; ${figures(call, root, micros)}, itself ${percent(call.self / root.total)}`;
    bars.push(
      `<g><title>${escaped(about)}</title><rect x="${x.toFixed(1)}" y="${y}" width="${Math.max(BAR_MIN, width - 0.4).toFixed(1)}" height="${ROW_HEIGHT - 1}" fill="${colour(call.area)}"/>` +
        `${label.length > 1 ? `<text x="${(x + 2).toFixed(1)}" y="${y + 12}">${label}</text>` : ''}</g>`,
    );

    let at = x;
    for (const one of call.calls) {
      draw(one, at, depth + 1);
      at += (one.total / root.total) * WIDTH;
    }
  };

  draw(root, 0, 0);
  const height = TOP + (depthMax + 1) * ROW_HEIGHT + 6;

  const legend = AREAS.map((area, i) => {
    const x = 4 + i * LEGEND_COLUMN;
    return `<rect x="${x}" y="28" width="10" height="10" fill="${colour(area)}"/><text x="${x + 13}" y="37">${area}</text>`;
  });
  return `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${height}" viewBox="0 0 ${WIDTH} ${height}" font-family="sans-serif" font-size="11">
<rect width="100%" height="100%" fill="#fff"/>
<text x="4" y="16" font-size="14">${escaped(title)}: ${micros.toFixed(1)} µs of the main thread for one call</text>
${[...legend, ...bars].join('\n')}
</svg>
`;
}

/** Formats the call tree as indented text. Omits calls that take less than `shareMin` of the total time. */
export function textChart(root: Call, micros: number, shareMin = 0.02): string {
  const lines: string[] = [];
  const write = (call: Call, depth: number): void => {
    if (call.total / root.total < shareMin) return;
    lines.push(`${figures(call, root, micros)}  ${' '.repeat(depth)}${call.name}  ${call.place}`.trimEnd());
    for (const one of call.calls) write(one, depth + 1);
  };
  write(root, 0);
  return `${lines.join('\n')}\n`;
}

function figures(call: Call, root: Call, micros: number): string {
  const share = call.total / root.total;
  return `${percent(share).padStart(7)} ${(share * micros).toFixed(2).padStart(8)} µs`;
}

function percent(share: number): string {
  return `${(share * 100).toFixed(1)} %`;
}
