/** Draws the members in a ring, with their links and the messages that travel over them. */
import type { VNode } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import { call } from '../../common/calls.js';
import { Icon, runWithErrorToast } from '../../kit/index.js';
import type {
  PlaygroundLink,
  PlaygroundMember,
  PlaygroundMessage,
  PlaygroundState,
} from '../../protocol/playground.js';
import { statusLabelOf, termClass } from './common.js';

/** A position in the drawing area, in percent of its width and height. */
interface Point {
  readonly x: number;
  readonly y: number;
}

const CARD_ENTRIES = 8;
/** Minimum duration of a message's animation. The eye cannot follow a faster dot. */
const ANIMATION_MS_MIN = 450;

/** Scales the values to the range from 0 to 100. */
function scaleToPercent(values: readonly number[]): readonly number[] {
  const [least, span] = [Math.min(...values), Math.max(...values) - Math.min(...values)];
  return values.map((value) => (span < 0.01 ? 50 : (100 * (value - least)) / span));
}

/** Spreads the members over an ellipse that is stretched to fill the drawing area. */
function positionsOf(members: readonly PlaygroundMember[]): ReadonlyMap<string, Point> {
  const angles = members.map((_, index) => (2 * Math.PI * index) / members.length);
  const [xs, ys] = [scaleToPercent(angles.map(Math.sin)), scaleToPercent(angles.map((angle) => -Math.cos(angle)))];
  return new Map(members.map(({ name }, index) => [name, { x: xs[index] ?? 0, y: ys[index] ?? 0 }]));
}

function styleAt({ x, y }: Point): { left: string; top: string } {
  return { left: `${x}%`, top: `${y}%` };
}

function Link(props: {
  readonly link: PlaygroundLink;
  readonly ends: readonly [Point, Point];
  readonly isLed: boolean;
}): VNode {
  const {
    link,
    ends: [one, other],
    isLed,
  } = props;
  const { from, to, state } = link;

  const line = { x1: `${one.x}%`, y1: `${one.y}%`, x2: `${other.x}%`, y2: `${other.y}%` };
  const [x, y] = [(one.x + other.x) / 2, (one.y + other.y) / 2];
  // Links between opposite members all cross in the middle, so their icons lie to one side of it.
  const share = Math.hypot(x - 50, y - 50) < 1 ? 0.35 : 0.5;
  const toggle = (): void =>
    void runWithErrorToast(() => call('playground/link', { from, to, state: state === 'normal' ? 'cut' : 'normal' }));

  return (
    <g class={`playground-link is-${state}${isLed ? ' is-led' : ''}`} data-link={`${from} ${to}`} onClick={toggle}>
      <title>{`${state === 'normal' ? 'Cut' : 'Heal'} the link between ${from} and ${to}`}</title>
      <line class="playground-reach" {...line} />
      <line {...line} />
      {state !== 'normal' && (
        <svg x={`${one.x + share * (other.x - one.x)}%`} y={`${one.y + share * (other.y - one.y)}%`}>
          <circle r="8" />
          <path d={state === 'cut' ? 'm-3-3 6 6m0-6-6 6' : 'M0-4V0l3 2'} />
        </svg>
      )}
    </g>
  );
}

function Card(props: {
  readonly member: PlaygroundMember;
  readonly at: Point;
  readonly electionMs: number;
  readonly isChosen: boolean;
  readonly onChoose: () => void;
}): VNode {
  const { member, at, electionMs, isChosen, onChoose } = props;
  const { name, process, role, term, log, silentMs } = member;
  const status = process === 'running' ? role : process;
  // Show the election timeout's bar only after a longer silence. It would otherwise flicker between heartbeats.
  const isWaiting = status === 'follower' && silentMs > electionMs / 4;

  return (
    <button
      type="button"
      class={`playground-card is-${status} ${termClass(term)}`}
      style={styleAt(at)}
      aria-pressed={isChosen}
      onClick={onChoose}
    >
      <span class="playground-card-head">
        <strong>{name}</strong> {term > 0 && <span class="playground-card-term">term {term}</span>}
      </span>{' '}
      <span class="playground-role">
        {status === 'leader' && <Icon name="crown" />}
        {status === 'paused' && <Icon name="pause" />}
        {statusLabelOf(member)}
      </span>
      <span class="playground-tail">
        {log.slice(-CARD_ENTRIES).map((entry) => (
          <i
            key={entry.index}
            class={`playground-entry ${termClass(entry.term)}${entry.isCommitted ? ' is-committed' : ''}`}
          />
        ))}
      </span>
      {isWaiting && (
        <span class="playground-timeout" style={{ width: `${Math.min(100, (100 * silentMs) / electionMs)}%` }} />
      )}
    </button>
  );
}

/** Animates a dot for each message. The dots live outside of Preact, because each one only appears, moves and goes. */
function animateMessages(
  layer: HTMLElement,
  messages: readonly PlaygroundMessage[],
  positions: ReadonlyMap<string, Point>,
): void {
  if (matchMedia('(prefers-reduced-motion)').matches) return;
  for (const { from, to, kind, term, delayMs } of messages) {
    const [start, end] = [positions.get(from), positions.get(to)];
    if (start === undefined || end === undefined) continue;
    const dot = layer.appendChild(document.createElement('i'));
    dot.className = `playground-dot is-${kind} ${termClass(term)}`;
    const flight = dot.animate([styleAt(start), styleAt(end)], Math.max(ANIMATION_MS_MIN, delayMs));
    flight.addEventListener('finish', () => dot.remove());
  }
}

export function Ring(props: {
  readonly state: PlaygroundState;
  readonly messages: readonly PlaygroundMessage[];
  readonly chosen: string | undefined;
  readonly onChoose: (name: string) => void;
}): VNode {
  const { state, messages, chosen, onChoose } = props;
  const positions = positionsOf(state.members);

  const layer = useRef<HTMLDivElement>(null);
  useEffect(() => {
    if (layer.current) animateMessages(layer.current, messages, positions);
  }, [messages]);

  const running = new Map(state.members.filter(({ process }) => process === 'running').map((one) => [one.name, one]));
  const follows = (one: string, other: string): boolean => running.get(one)?.leader === other && running.has(other);
  const positionOf = (name: string): Point => positions.get(name) ?? { x: 50, y: 50 };
  const term = state.members.find(({ name }) => name === state.leader)?.term ?? 0;

  return (
    <div
      class={state.members.length > 5 ? 'playground-ring is-crowded' : 'playground-ring'}
      role="group"
      aria-label="Members"
    >
      <div class={`playground-places ${termClass(term)}`}>
        {/* The member's controls offer every link to the keyboard and to screen readers. */}
        <svg aria-hidden="true">
          {state.links.map((link) => {
            const { from, to } = link;
            return (
              <Link
                key={`${from} ${to}`}
                link={link}
                ends={[positionOf(from), positionOf(to)]}
                isLed={follows(from, to) || follows(to, from)}
              />
            );
          })}
        </svg>
        <div ref={layer} />
        {state.members.map((member) => (
          <Card
            key={member.name}
            member={member}
            at={positionOf(member.name)}
            electionMs={state.electionMs}
            isChosen={member.name === chosen}
            onChoose={() => onChoose(member.name)}
          />
        ))}
      </div>
      <p class="playground-legend label" aria-hidden="true">
        <span>
          <i class="playground-dot is-entries" /> entries
        </span>
        <span>
          <i class="playground-dot is-vote-request" /> request for a vote
        </span>
        <span>
          <i class="playground-dot is-vote" /> yes
        </span>
      </p>
    </div>
  );
}
