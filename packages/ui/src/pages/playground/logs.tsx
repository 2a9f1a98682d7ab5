/** Shows the ends of all logs with equal indexes above each other, as the figures of the Raft paper do. */
import type { VNode } from 'preact';
import { Section } from '../../kit/index.js';
import type { PlaygroundMember } from '../../protocol/playground.js';
import { termClass } from './common.js';

const COLUMNS = 24;
/** The window moves by this many entries at once, so that entries mostly stand still. */
const STEP = 8;

function Row({ member, indexes }: { readonly member: PlaygroundMember; readonly indexes: readonly number[] }): VNode {
  const { name, log, commitIndex, process } = member;
  const last = log.at(-1);
  const words =
    last === undefined
      ? 'No entries'
      : `Ends with entry ${last.index} of term ${last.term}; committed up to ${commitIndex}`;

  return (
    <div
      class={process === 'running' ? 'playground-log' : 'playground-log is-still'}
      role="img"
      aria-label={`${name}: ${words}`}
    >
      <span>{name}</span>
      {indexes.map((index) => {
        const entry = log.find((one) => one.index === index);
        if (entry === undefined) return <i key={index} />;
        return (
          <i
            key={index}
            class={`playground-entry ${termClass(entry.term)}${entry.isCommitted ? ' is-committed' : ''}`}
            title={`Entry ${index}`}
          >
            {entry.term}
          </i>
        );
      })}
      {(last?.index ?? 0) < (indexes[0] ?? 0) && <span class="playground-behind label">{words}</span>}
    </div>
  );
}

export function Logs({ members }: { readonly members: readonly PlaygroundMember[] }): VNode {
  const longest = Math.max(0, ...members.map(({ log }) => log.at(-1)?.index ?? 0));
  const first = Math.max(0, STEP * Math.ceil(longest / STEP) - COLUMNS) + 1;
  const indexes = Array.from({ length: COLUMNS }, (_, place) => first + place);

  return (
    <Section title="Logs" summary="Each entry shows its term, and fills when its member knows that it is committed.">
      <div class="playground-logs">
        <div class="playground-log label" aria-hidden="true">
          <span>Index</span>
          {indexes.map((index) => (
            <i key={index}>{index % 4 === 1 && index}</i>
          ))}
        </div>
        {members.map((member) => (
          <Row key={member.name} member={member} indexes={indexes} />
        ))}
      </div>
    </Section>
  );
}
