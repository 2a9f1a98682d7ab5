/** A small picture of the cluster: the members on a ring, and a line from the leader to each of the others. */
import type { VNode } from 'preact';
import type { Overview } from '../../protocol/cluster.js';
import { toneOf } from './parts.js';

const RADIUS = 27;

/** The picture is decoration: the table of members says the same in words. */
export function Ring({ overview: { members, leaderId } }: { readonly overview: Overview }): VNode {
  const placed = members.map((member, index) => {
    const angle = (2 * Math.PI * index) / members.length;
    const radius = members.length === 1 ? 0 : RADIUS;
    return { member, x: radius * Math.sin(angle), y: -radius * Math.cos(angle) };
  });
  const leader = placed.find(({ member }) => member.id === leaderId);
  const size = members.length > 7 ? 4 : 6;

  return (
    <svg class="cluster-ring" viewBox="-40 -40 80 80" aria-hidden="true">
      <circle class="track" r={RADIUS} />
      {leader &&
        placed.map(({ member, x, y }) => (
          <line key={member.id} class={toneOf(member)} x1={leader.x} y1={leader.y} x2={x} y2={y} />
        ))}
      {placed.map(({ member, x, y }) => (
        <g key={member.id} class={member === leader?.member && toneOf(member) === 'ok' ? 'accent' : toneOf(member)}>
          {member === leader?.member && <circle class="halo" cx={x} cy={y} r={size + 5.5} />}
          <circle class="member" cx={x} cy={y} r={size} />
        </g>
      ))}
    </svg>
  );
}
