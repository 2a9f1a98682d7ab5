/** The parts of a job, in its panel. */
import type { ComponentChildren, VNode } from 'preact';
import { useEffect } from 'preact/hooks';
import { href } from '../../common/route.js';
import { type Column, KeyText, Section, Status, Table, Time } from '../../kit/index.js';
import type { PagedByState, PartRow } from '../../protocol/work.js';
import { countsOf, ErrorLine, emptyStateOf, Filter, pagerOf, setFilter } from './parts.js';

export const PARTS_LIST = 'parts-';

const STATES = {
  failed: <Status tone="bad">Failed</Status>,
  removed: <Status tone="warn">Removed</Status>,
  lost: <Status tone="warn">Lost</Status>,
  pending: <Status>Pending</Status>,
  done: <Status tone="ok">Done</Status>,
} as const;
const ACTIVITIES = {
  running: 'Is running',
  waiting: 'Waits for its turn',
  parts: 'Waits for its own parts',
  paused: 'Its queue is paused',
  'no-worker': 'Its queue has no worker',
  delayed: 'Is delayed',
  retried: 'Was retried, but counts as failed until it starts',
} as const;

export function JobLink({ queue, id, state }: Pick<PartRow, 'queue' | 'id'> & Partial<PartRow>): VNode {
  const name = <KeyText value={id} />;
  return (
    <span class="work-line">
      {state === 'removed' || state === 'lost' ? name : <a href={href('queues', { name: queue, job: id })}>{name}</a>}
      <span class="muted">in</span>
      <KeyText value={queue} />
    </span>
  );
}

function reasonOf({ state, activity, dueAt }: PartRow): ComponentChildren {
  if (state === 'lost') return 'Its job is no longer in its queue';
  return dueAt === undefined ? (
    activity && ACTIVITIES[activity]
  ) : (
    <>
      Is due <Time at={dueAt} />
    </>
  );
}

/** A panel is narrow, so the reason has a line of its own. */
function Part(part: PartRow): VNode {
  return (
    <div class="work-lines">
      <JobLink {...part} />
      <div class="muted">
        {reasonOf(part)}
        {part.activity && part.error && ': '}
        <ErrorLine text={part.error} />
      </div>
    </div>
  );
}

const COLUMNS: readonly Column<PartRow>[] = [
  { title: 'Part', cell: (part) => <Part {...part} /> },
  { title: 'State', width: 104, cell: ({ state }) => STATES[state] },
];

export function Parts({ page }: { readonly page: PagedByState<PartRow> }): VNode {
  // The filter and the page belong to this job alone.
  useEffect(() => () => setFilter('', PARTS_LIST), []);
  return (
    <Section title="Parts" summary={countsOf(page.counts, STATES)}>
      <Filter label="Filter parts by id" list={PARTS_LIST} />
      <Table
        label="Parts"
        columns={COLUMNS}
        rows={page.rows}
        rowKey={({ queue, id }) => `${queue}/jobs/${id}`}
        empty={emptyStateOf('parts', undefined, PARTS_LIST)}
        footer={pagerOf(page, undefined, PARTS_LIST)}
      />
    </Section>
  );
}
