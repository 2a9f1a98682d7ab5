/** Adds a job to a queue, and retries or removes its failed jobs or those of one group. */
import type { VNode } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { call, isTransient } from '../../common/calls.js';
import { formatCount, formatNumber } from '../../common/format.js';
import { setParams } from '../../common/route.js';
import { Button, confirm, Dialog, Field, KeyText, toast } from '../../kit/index.js';
import type { JobState } from '../../protocol/work.js';
import { problemOf } from './job-value.js';
import { PART_REMOVAL } from './parts.js';
import { randomId } from './same-guard.js';

/** The longest delay that the server accepts. */
const DELAY_SECONDS_MAX = 9_000_000_000;
const CHANGES = {
  retry: {
    verb: 'Retry',
    done: 'Retried',
    effect: 'Each job goes to the back of the queue, and gets all its attempts again.',
  },
  remove: { verb: 'Remove', done: 'Removed', effect: 'The jobs are deleted with their values and errors.' },
} as const;

type Change = keyof typeof CHANGES;

interface Scope {
  readonly queue: string;
  /** Without a group, the state must be `failed`. */
  readonly state: JobState;
  readonly group: string | undefined;
  /** The revision of the list. Later jobs are left alone, because the user has not agreed to them. */
  readonly seenRevision: number;
}

/** Changes or counts jobs in steps, for as long as `goesOn` agrees. Returns false if it has stopped early. */
async function inSteps(
  change: Change | 'count',
  { state, group, ...scope }: Scope,
  goesOn: (changed: number) => boolean,
): Promise<boolean> {
  for (let after: string | undefined; ; ) {
    const step = await (change !== 'retry' && group !== undefined
      ? call('jobs/remove-group', { ...scope, state, group, countOnly: change === 'count', after })
      : call('jobs/change-failed', { ...scope, change: change as Change, group, after }));
    after = step.next;
    if (!goesOn(step.changed) || after === undefined) return after === undefined;
  }
}

function confirmChange(
  change: Change,
  counts: ReadonlyMap<JobState, number>,
  group: string | undefined,
): Promise<boolean> {
  const { verb, effect } = CHANGES[change];
  const action = `${verb} ${[...counts].map(([state, count]) => formatCount(count, `${state} job`)).join(' and ')}`;
  const body = (
    <>
      {group !== undefined && (
        <p>
          This applies only to the group <KeyText value={group} wrap />. Its jobs in other states stay.
        </p>
      )}
      <p>
        {change === 'remove'
          ? `Any pending parts of these jobs are deleted too. These jobs may be parts themselves. ${PART_REMOVAL}`
          : 'Failed parts in other queues are not retried. Retry them first, or their jobs fail again.'}
      </p>
      <p>{effect} Stay on this queue's page until the end, because leaving it stops the work.</p>
    </>
  );
  return confirm({ title: `${action}?`, body, action, danger: change === 'remove' });
}

/** `count` is the number of jobs in the list. For a group, it only says whether there are any. */
export function ListActions({
  count,
  onChange,
  ...scope
}: Scope & { readonly count: number; readonly onChange: () => Promise<unknown> }): VNode | null {
  const { state, group } = scope;
  const [progress, setProgress] = useState<string | undefined>(undefined);
  const isStopped = useRef(false);
  const stop = (): void => {
    isStopped.current = true;
  };
  // The work ends when the user leaves, because its Stop button goes away.
  useEffect(() => stop, []);

  const countJobs = async (): Promise<ReadonlyMap<JobState, number>> => {
    if (group === undefined) return new Map([[state, count]]);
    const counts = new Map<JobState, number>();
    setProgress('Counting');
    // Waiting jobs go first, because removing a delayed first job would let the next one start.
    for (const one of state === 'waiting' || state === 'delayed' ? (['waiting', 'delayed'] as const) : [state]) {
      await inSteps('count', { ...scope, state: one }, (found) => {
        if (found > 0) counts.set(one, (counts.get(one) ?? 0) + found);
        return !isStopped.current;
      });
    }
    return counts;
  };

  const changeAll = async (change: Change): Promise<void> => {
    isStopped.current = false;
    const counts = await countJobs().finally(() => setProgress(undefined));
    if (counts.size === 0 || isStopped.current || !(await confirmChange(change, counts, group))) return;

    const [{ done }, total] = [CHANGES[change], [...counts.values()].reduce((sum, one) => sum + one)];
    let [changed, isWhole] = [0, true];
    const goesOn = (more: number): boolean => {
      changed += more;
      setProgress(`${done} ${formatNumber(changed)} of ${formatNumber(total)}`);
      return !isStopped.current;
    };

    try {
      for (const one of counts.keys()) {
        isWhole &&= goesOn(0) && (await inSteps(change, { ...scope, state: one }, goesOn));
      }
      toast(`${done} ${formatCount(changed, 'job')}${isWhole ? '' : ', and then stopped'}.`);
    } finally {
      await onChange();
      setProgress(undefined);
    }
  };

  // The key keeps Stop from taking over the busy state of the button that has started the work.
  if (progress !== undefined) {
    return (
      <div key="progress" class="row">
        <span role="status">{progress}</span>
        <Button onClick={stop}>Stop</Button>
      </div>
    );
  }

  if (count === 0 || (state !== 'failed' && group === undefined)) return null;
  const writes = { some: `${scope.queue}/` };
  return (
    <div class="row">
      <Button writes={writes} icon="trash" onClick={() => changeAll('remove')}>
        Remove all
      </Button>
      {state === 'failed' && (
        <Button writes={writes} icon="retry" onClick={() => changeAll('retry')}>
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
  const [once, setOnce] = useState(randomId);
  const mayHaveArrived = useRef(false);
  const problem = problemOf(fields.json);

  const add = async (): Promise<void> => {
    const [delayMs, priority] = [Math.round(1000 * Number(fields.delay)), Number(fields.priority)];
    const { id, isRepeat } = await call('job/add', {
      queue: props.queue,
      json: fields.json,
      once,
      id: fields.id || undefined,
      group: fields.group || undefined,
      delayMs,
      priority,
    }).catch((error: unknown) => {
      // The store would repeat its refusal for the same `once`. But after a lost response, only that id stops a
      // duplicate.
      mayHaveArrived.current ||= isTransient(error);
      if (!mayHaveArrived.current) setOnce(randomId());
      throw error;
    });

    toast(isRepeat ? 'The earlier request had added the job, so this one has changed nothing.' : 'Job added.');
    setParams({ job: id, state: delayMs > 0 ? 'delayed' : 'waiting', group: undefined, after: undefined });
    await props.onAdded();
  };

  return (
    <Dialog
      title="Add a job"
      action="Add the job"
      onAction={add}
      isDirty={Object.values(fields).join('') !== '{}'}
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
          <input type="number" min={0} max={DELAY_SECONDS_MAX} step="any" placeholder="0" {...bound('delay')} />
        </Field>
        <Field label="Priority" hint="Higher starts first.">
          <input type="number" min={-2_097_152} max={2_097_152} placeholder="0" {...bound('priority')} />
        </Field>
      </div>
    </Dialog>
  );
}
