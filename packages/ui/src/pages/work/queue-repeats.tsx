/** The repeats of a queue, which add a job at each time of a cron pattern. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { call } from '../../common/calls.js';
import { formatNumber } from '../../common/format.js';
import { useCall } from '../../common/resource.js';
import { Button, type Column, confirm, KeyText, Notice, Section, Table, Time, toast } from '../../kit/index.js';
import type { RepeatRow } from '../../protocol/work.js';
import { LIST_POLLING, timeWidth } from './parts.js';

export function Repeats({ queue }: { readonly queue: string }): VNode | null {
  const [after, setAfter] = useState<string>();
  const repeats = useCall('repeats', { queue, after }, LIST_POLLING);
  if (!repeats.data?.total) return null;
  const { rows, next, total } = repeats.data;

  const remove = async ({ id, pattern, timeZone, json }: RepeatRow): Promise<void> => {
    const body = (
      <p>
        The repeat <KeyText value={id} wrap /> adds no more jobs at <code>{pattern}</code> in {timeZone}. The jobs that
        it has added stay.
      </p>
    );
    if (!(await confirm({ title: 'Remove this repeat?', body, action: 'Remove the repeat', danger: true }))) return;
    await call('repeat/remove', { queue, id, pattern, timeZone, json });
    toast('Repeat removed.');
    await repeats.reload();
  };

  const removeButton = (repeat: RepeatRow): VNode => (
    <Button writes small icon="trash" label={`Remove the repeat ${repeat.id}`} onClick={() => remove(repeat)} />
  );
  const columns: readonly Column<RepeatRow>[] = [
    { title: 'Repeat', cell: ({ id }) => <KeyText value={id} /> },
    { title: 'Pattern', cell: ({ pattern }) => <span class="mono">{pattern}</span> },
    { title: 'Time zone', cell: ({ timeZone }) => <span title={timeZone}>{timeZone}</span> },
    { title: 'Value', needs: 'wide', cell: ({ json }) => <span class="mono muted">{json}</span> },
    { title: 'Next job', kind: 'number', width: timeWidth(), needs: 'medium', cell: (row) => <Time at={row.nextAt} /> },
    { title: 'Actions', kind: 'actions', width: 56, cell: removeButton },
  ];
  const footer = (after ?? next) !== undefined && (
    <>
      <span class="grow" />
      <Button small disabled={after === undefined} onClick={() => setAfter(undefined)}>
        First repeats
      </Button>
      <Button small repeats disabled={next === undefined} onClick={() => setAfter(next)}>
        Next repeats
      </Button>
    </>
  );

  return (
    <Section title="Repeats" summary={formatNumber(total)}>
      {rows.some(({ isOverdue }) => isOverdue) && (
        <Notice tone="warn" title="A repeat is overdue.">
          Its job is added once the queue has a free worker, and is not paused.
        </Notice>
      )}
      <Table label="Repeats" columns={columns} rows={rows} rowKey={({ id }) => id} footer={footer} empty={footer} />
    </Section>
  );
}
