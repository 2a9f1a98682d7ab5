/** The largest groups of a queue, each with the job for which its other jobs wait. */
import type { VNode } from 'preact';
import { formatNumber } from '../../common/format.js';
import { setParams } from '../../common/route.js';
import { type Column, KeyText, Section, Table } from '../../kit/index.js';
import type { JobGroup, LargestGroups } from '../../protocol/work.js';
import { ErrorLine } from './parts.js';
import { STATE_LABELS } from './queue-state.js';

const COLUMNS: readonly Column<JobGroup>[] = [
  { title: 'Group', cell: ({ name }) => <KeyText value={name} /> },
  { title: 'Jobs', kind: 'number', width: 84, cell: ({ jobs }) => formatNumber(jobs) },
  { title: 'First job', needs: 'wide', cell: ({ first }) => first && <KeyText value={first.id} /> },
  { title: 'Its state', width: 96, cell: ({ first }) => first && STATE_LABELS[first.state] },
  {
    title: 'Reason',
    needs: 'medium',
    cell: ({ first }) => (first?.waitsForParts ? 'Waits for its parts' : <ErrorLine text={first?.error} />),
  },
];

const PLACES_COLUMN: Column<JobGroup> = {
  title: 'Places in use',
  kind: 'number',
  width: 120,
  cell: ({ places, parallel }) => `${formatNumber(places)} of ${formatNumber(parallel)}`,
};

export function Groups({ groups: { rows, total, isMore } }: { readonly groups: LargestGroups }): VNode | null {
  if (rows.length === 0) return null;
  const all = `${isMore ? 'the first ' : ''}${formatNumber(total)}`;
  const hasLimits = rows.some(({ places, parallel }) => places > 1 || parallel > 1);
  return (
    <Section title="Largest groups" summary={total > rows.length && `${rows.length} of ${all}`}>
      <Table
        label="Largest groups"
        columns={hasLimits ? COLUMNS.toSpliced(2, 0, PLACES_COLUMN) : COLUMNS}
        rows={rows}
        rowKey={({ name }) => name}
        onOpen={({ name, first }) =>
          setParams({ group: name, job: first?.id, state: first?.state ?? 'waiting', after: undefined })
        }
      />
    </Section>
  );
}
