/** Shows who has led, with a lane for each member on one time axis. */
import type { VNode } from 'preact';
import { formatAge } from '../../common/format.js';
import { KeyText } from '../../kit/index.js';
import type { Leadership, Overview } from '../../protocol/cluster.js';
import { nameOf } from './sentence.js';

const [MINUTE, HOUR, DAY] = [60_000, 3_600_000, 86_400_000];
/** The possible lengths of the time axis. The length changes in steps, so that the bars move at a steady pace. */
const AXIS_SPANS_MS = [
  MINUTE,
  4 * MINUTE,
  10 * MINUTE,
  30 * MINUTE,
  2 * HOUR,
  6 * HOUR,
  DAY,
  4 * DAY,
  14 * DAY,
  60 * DAY,
];
/** Minimum width of a bar that is labelled with its term, as a fraction of the axis. */
const LABEL_SHARE_MIN = 0.13;

function describe(overview: Overview, { term, leaderId, fromAgoMs, toAgoMs }: Leadership): string {
  const length = formatAge(fromAgoMs - (toAgoMs ?? 0));
  const time = toAgoMs === undefined ? `has led for ${length}` : `led for ${length}, until ${formatAge(toAgoMs)} ago`;
  return `Term ${term}: ${nameOf(overview, leaderId)} ${time}`;
}

export function Leaders({ overview }: { readonly overview: Overview }): VNode {
  const { members, leaderships } = overview;
  const oldestMs = leaderships[0]?.fromAgoMs ?? 0;
  const spanMs = AXIS_SPANS_MS.find((span) => span >= oldestMs) ?? oldestMs;
  const lanes = new Set([...members.map(({ id }) => id), ...leaderships.map(({ leaderId }) => leaderId)]);

  const bar = (one: Leadership): VNode => {
    const { term, fromAgoMs, toAgoMs } = one;
    const share = (fromAgoMs - (toAgoMs ?? 0)) / spanMs;
    const text = describe(overview, one);
    return (
      <span
        key={term}
        role="img"
        aria-label={text}
        title={text}
        class={toAgoMs === undefined ? 'accent' : 'neutral'}
        style={{ right: `${(100 * (toAgoMs ?? 0)) / spanMs}%`, width: `${100 * share}%` }}
      >
        {share >= LABEL_SHARE_MIN && `term ${term}`}
      </span>
    );
  };

  return (
    <div class="cluster-leaders card">
      {[...lanes].map((id) => (
        <div key={id}>
          <KeyText value={nameOf(overview, id)} />
          <div class="lane">{leaderships.filter(({ leaderId }) => leaderId === id).map(bar)}</div>
        </div>
      ))}
      <p class="label">
        <span>{formatAge(spanMs)} ago</span>
        <span>{formatAge(spanMs / 2)} ago</span>
        <span>now</span>
      </p>
    </div>
  );
}
