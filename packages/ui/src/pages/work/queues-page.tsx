/** The list of queues. With a name in the URL, the page shows that queue instead. */
import type { VNode } from 'preact';
import { formatNumber } from '../../common/format.js';
import { useCall } from '../../common/resource.js';
import { navigate, route } from '../../common/route.js';
import { type Column, Flash, KeyText, Loaded, Meter, NothingYet, Page, Table } from '../../kit/index.js';
import type { QueueRow, UnfinishedJobState } from '../../protocol/work.js';
import { emptyStateOf, Filter, LIST_POLLING, namesRequest, pagerOf, sampleProgram, summaryOf } from './parts.js';
import { hasNoWorkers, OldestAge, QueueState, STATE_LABELS, STATES, TONES } from './queue-state.js';
import { QueueView } from './queue-view.js';

/** Length up to which a name wraps in a narrow column. A longer one loses its middle. */
const WRAPPED_CHARS_MAX = 60;

function Count({ value, isBad }: { readonly value: number; readonly isBad?: boolean }): VNode {
  return (
    <Flash value={value}>
      <span class={value === 0 ? 'muted' : isBad ? 'toned bad' : undefined}>{formatNumber(value)}</span>
    </Flash>
  );
}

function lengthOf(queue: QueueRow): number {
  return STATES.reduce((sum, state) => sum + queue[state], 0);
}

function Bar({ queue, max }: { readonly queue: QueueRow; readonly max: number }): VNode {
  const label = STATES.map((state) => `${formatNumber(queue[state])} ${state}`).join(', ');
  return (
    <Meter
      label={label}
      max={max}
      parts={STATES.map((state) => ({ value: queue[state], tone: state === 'delayed' ? 'faint' : TONES[state] }))}
    />
  );
}

function countColumn(state: UnfinishedJobState): Column<QueueRow> {
  return {
    title: STATE_LABELS[state],
    kind: 'number',
    width: 76,
    cell: (queue) => <Count value={queue[state]} isBad={state === 'failed'} />,
  };
}

/** The bars are scaled to the longest queue. */
function columnsOf(queues: readonly QueueRow[]): readonly Column<QueueRow>[] {
  const max = Math.max(0, ...queues.map(lengthOf));
  return [
    { title: 'Queue', cell: ({ name }) => <KeyText value={name} wrap={name.length <= WRAPPED_CHARS_MAX} /> },
    { title: 'State', width: 104, cell: (queue) => <QueueState queue={queue} /> },
    { title: 'Jobs', width: 160, needs: 'wide', cell: (queue) => <Bar queue={queue} max={max} /> },
    countColumn('failed'),
    countColumn('waiting'),
    { ...countColumn('running'), needs: 'medium' },
    { ...countColumn('delayed'), needs: 'wide' },
    {
      title: 'Oldest ready',
      kind: 'number',
      width: 120,
      needs: 'medium',
      cell: (queue) => <OldestAge queue={queue} />,
    },
    { title: 'Workers', kind: 'number', width: 84, needs: 'wide', cell: ({ workers }) => <Count value={workers} /> },
  ];
}

function QueueList(): VNode {
  const queues = useCall('queues', namesRequest(), LIST_POLLING);
  const summary = summaryOf(queues.data, {
    'with failed jobs': ({ failed }) => failed > 0,
    'without workers': hasNoWorkers,
    paused: ({ paused }) => paused,
  });

  const code = sampleProgram(
    "await store.queue('emails').add({ to: 'anna@example.com' });",
    "await store.queue('emails').work((job) => console.log(job.value));",
  );
  const nothing = (
    <NothingYet icon="queue" title="No queues yet" samples={{ TypeScript: code }}>
      A queue appears here with its first job or worker.
    </NothingYet>
  );

  return (
    <Page title="Queues" summary={summary} actions={<Filter label="Filter queues" />}>
      <Loaded resource={queues}>
        {(page) => (
          <Table
            label="Queues"
            columns={columnsOf(page.rows)}
            rows={page.rows}
            rowKey={({ name }) => name}
            onOpen={({ name }) => navigate('queues', { name })}
            empty={emptyStateOf('queues', nothing)}
            footer={pagerOf(page)}
          />
        )}
      </Loaded>
    </Page>
  );
}

export function QueuesPage(): VNode {
  const { name } = route.value.params;
  return name ? <QueueView key={name} name={name} /> : <QueueList />;
}
