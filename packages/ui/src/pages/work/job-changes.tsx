/** Adds a job to a queue, and retries or removes its failed jobs or those of one group. */
import type { VNode } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { call } from '../../common/calls.js';
import { formatCount, formatNumber } from '../../common/format.js';
import { setParams } from '../../common/route.js';
import { Button, confirm, Dialog, Field, KeyText, toast } from '../../kit/index.js';
import type { JobState } from '../../protocol/work.js';
import { problemOf } from './job-value.js';

const CHANGES = {
  retry: {
    verb: 'Retry',
    done: 'Retried',
    effect: 'Each job goes to the back of the queue, and gets all its attempts again.',
  },
  remove: { verb: 'Remove', done: 'Removed', effect: 'The jobs are deleted with their values and errors.' },
} as const;

export function ListActions(props: {
  readonly queue: string;
  /** Without a group, the state must be `failed`. */
  readonly state: JobState;
  readonly group: string | undefined;
  /** Number of jobs in the list, if known. */
  readonly count: number | undefined;
  /** The revision of the count. Later jobs are left alone, because the user has not agreed to them. */
  readonly seenRevision: number;
  readonly onChange: () => Promise<unknown>;
}): VNode | null {
  const { queue, state, group, count, seenRevision, onChange } = props;
  const [progress, setProgress] = useState<string | undefined>(undefined);
  const isStopped = useRef(false);
  const stop = (): void => {
    isStopped.current = true;
  };
  // The work ends when the user leaves, because its Stop button goes away.
  useEffect(() => stop, []);

  const changeAll = async (change: keyof typeof CHANGES): Promise<void> => {
    const { verb, done, effect } = CHANGES[change];
    const action = `${verb} ${count === undefined ? `the group's ${state} jobs` : formatCount(count, `${state} job`)}`;
    const body = (
      <>
        {group !== undefined && (
          <p>
            This applies only to the group <KeyText value={group} wrap />.
          </p>
        )}
        <p>{effect}</p>
      </>
    );
    if (!(await confirm({ title: `${action}?`, body, action, danger: change === 'remove' }))) return;

    isStopped.current = false;
    let changed = 0;
    let after: string | undefined;
    try {
      do {
        setProgress(`${done} ${formatNumber(changed)}${count === undefined ? '' : ` of ${formatNumber(count)}`}`);
        const step = await (change === 'remove' && group !== undefined
          ? call('jobs/remove-group', { queue, state, group, seenRevision, after })
          : call('jobs/change-failed', { queue, change, group, seenRevision, after }));
        changed += step.changed;
        after = step.next;
      } while (after !== undefined && !isStopped.current);
      toast(`${done} ${formatCount(changed, 'job')}${after === undefined ? '' : ', and then stopped'}.`);
    } finally {
      await onChange();
      setProgress(undefined);
    }
  };

  if (progress !== undefined) {
    return (
      <div class="row">
        <span role="status">{progress}</span>
        <Button onClick={stop}>Stop</Button>
      </div>
    );
  }

  if (count === 0) return null;
  return (
    <div class="row">
      <Button writes icon="trash" onClick={() => changeAll('remove')}>
        Remove all
      </Button>
      {state === 'failed' && (
        <Button writes icon="retry" onClick={() => changeAll('retry')}>
          Retry all
        </Button>
      )}
    </div>
  );
}

export function AddJob(props: {
  readonly queue: string;
  readonly onAdded: () => Promise<unknown>;
  readonly onClose: () => void;
}): VNode {
  const [fields, setFields] = useState({ json: '{}', id: '', group: '', delay: '', priority: '' });
  const bound = (name: keyof typeof fields): { value: string; onInput: (event: Event) => void } => ({
    value: fields[name],
    onInput: (event) => setFields({ ...fields, [name]: (event.currentTarget as HTMLInputElement).value }),
  });
  const problem = problemOf(fields.json);

  const add = async (): Promise<void> => {
    const [delayMs, priority] = [1000 * Number(fields.delay), Number(fields.priority)];
    const { id } = await call('job/add', {
      queue: props.queue,
      json: fields.json,
      id: fields.id || undefined,
      group: fields.group || undefined,
      delayMs,
      priority,
    });

    toast('Job added.');
    setParams({ job: id, state: delayMs > 0 ? 'delayed' : 'waiting', after: undefined });
    await props.onAdded();
  };

  return (
    <Dialog
      title="Add a job"
      action="Add the job"
      onAction={add}
      disabled={problem !== undefined}
      onClose={props.onClose}
    >
      <Field label="Value" hint="Any JSON. A schema checks it only when a worker takes the job." error={problem}>
        <textarea class="mono" rows={6} spellcheck={false} {...bound('json')} />
      </Field>
      <Field label="Id" hint="The queue takes a job with the same id only once.">
        <input class="mono" placeholder="Random" spellcheck={false} {...bound('id')} />
      </Field>
      <Field label="Group" hint="The jobs of one group run one at a time, in order.">
        <input class="mono" placeholder="None" spellcheck={false} {...bound('group')} />
      </Field>
      <div class="work-pair">
        <Field label="Delay in seconds">
          <input type="number" min={0} placeholder="0" {...bound('delay')} />
        </Field>
        <Field label="Priority" hint="Higher starts first.">
          <input type="number" min={-2_097_152} max={2_097_152} placeholder="0" {...bound('priority')} />
        </Field>
      </div>
    </Dialog>
  );
}
