/** The commands of `quorate queue` that change jobs or a whole queue. */
import { changeInOrder } from '@quorate/api/internal';
import type { JobState, QueuedJob } from '@quorate/client';
import { printable } from '@quorate/server/common';
import { CliFailure, type CliIo, EXIT, print } from '../common/io.js';
import type { ClientFlags } from '../connection/client-command.js';
import { withStore } from '../connection/store.js';
import { findLossyNumber } from './json-numbers.js';
import { requireQueue } from './reports.js';

export interface JobAddFlags extends ClientFlags {
  readonly id?: string;
  readonly delay?: number;
  readonly priority?: number;
  readonly group?: string;
  readonly attempts?: number;
}

export interface JobSelectionFlags extends ClientFlags {
  /** The state of the jobs to change, or true for the only state to which the change applies. */
  readonly all?: JobState | true;
  readonly group?: string;
}

type SelectedJob = Pick<QueuedJob<unknown>, 'id' | 'group'>;

const CHANGES = {
  retry: { state: 'failed', done: 'retried' },
  promote: { state: 'delayed', done: 'promoted' },
  remove: { state: undefined, done: 'removed' },
} as const;

const QUEUE_CHANGES = { pause: 'paused', resume: 'resumed', destroy: 'destroyed' } as const;

/** Number of jobs that are changed at a time. */
const BATCH_SIZE = 16;

export async function add(io: CliIo, name: string, json: string, options: JobAddFlags): Promise<void> {
  const { id, delay, priority = 0, group, attempts } = options;
  let value: unknown;
  try {
    value = JSON.parse(json);
  } catch {
    throw new CliFailure(EXIT.usage, 'the value is not JSON; enclose strings in double quotes, such as \'"hello"\'');
  }

  const changed = findLossyNumber(json);
  if (changed !== undefined) {
    const problem = `the number ${changed} would become ${JSON.stringify(Number(changed))}, because JavaScript cannot represent it exactly`;
    throw new CliFailure(EXIT.usage, `${problem}; enclose the number in double quotes`);
  }

  const settings = {
    priority,
    delayMs: delay ?? 0,
    ...(id !== undefined && { id }),
    ...(group !== undefined && { group }),
    ...(attempts && { attempts }),
  };
  const result = await withStore(io, options, (store) => store.queue(name).add(value, settings));
  if (!result.added) io.err('not added: a job with this ID already exists or was completed recently\n');
  print(io, options, result, `${printable(result.id)}\n`);
}

export async function changeJobs(
  io: CliIo,
  change: keyof typeof CHANGES,
  name: string,
  given: readonly string[],
  options: JobSelectionFlags,
): Promise<void> {
  const { all, group } = options;
  const { state, done } = CHANGES[change];
  if (given.length > 0 === (all !== undefined)) {
    throw new CliFailure(EXIT.usage, 'specify either job IDs or --all');
  }
  if (group !== undefined && all === undefined) {
    throw new CliFailure(EXIT.usage, '--group requires --all and cannot be used with job IDs');
  }

  await withStore(io, options, async (store) => {
    await requireQueue(store, name);
    const queue = store.queue(name);
    const chosen = all === true ? state : all;
    const missing: string[] = [];
    let count = 0;

    // The listing skips jobs that have left the state meanwhile. Explicit ids may share a group, so treat them as one
    // group to keep their order.
    const jobs =
      chosen === undefined
        ? [...new Set(given)].map((id) => ({ id, group: '' }))
        : queue.jobs({ state: chosen, ...(group !== undefined && { group }) });
    const apply = ({ id }: SelectedJob): Promise<boolean> => queue[change](id);

    for await (const batch of batchesOf(jobs)) {
      const results = await (change === 'retry' ? changeInOrder(batch, apply) : Promise.all(batch.map(apply)));
      count += results.filter(Boolean).length;
      missing.push(...batch.filter((_, index) => results[index] === false).map(({ id }) => id));
    }

    print(io, options, { [done]: count }, `${done} ${count} ${count === 1 ? 'job' : 'jobs'}\n`);
    if (all !== undefined || missing.length === 0) return;
    const what = state === undefined ? 'job' : `${state} job`;
    throw new CliFailure(EXIT.notFound, printable(`queue ${name} has no ${what} with ID ${missing.join(', ')}`));
  });
}

async function* batchesOf(
  jobs: Iterable<SelectedJob> | AsyncIterable<SelectedJob>,
): AsyncGenerator<readonly SelectedJob[]> {
  const batch: SelectedJob[] = [];
  for await (const job of jobs) if (batch.push(job) === BATCH_SIZE) yield batch.splice(0);
  yield batch;
}

export async function removeRepeat(io: CliIo, name: string, id: string, options: ClientFlags): Promise<void> {
  if (!(await withStore(io, options, (store) => store.queue(name).removeRepeat(id)))) {
    throw new CliFailure(EXIT.notFound, printable(`queue ${name} has no repeat with ID ${id}`));
  }
  print(io, options, { removed: id }, `removed the repeat ${printable(id)}\n`);
}

export async function changeQueue(
  io: CliIo,
  change: keyof typeof QUEUE_CHANGES,
  name: string,
  options: ClientFlags,
): Promise<void> {
  await withStore(io, options, async (store) => {
    await requireQueue(store, name);
    await store.queue(name)[change]();
  });
  const done = QUEUE_CHANGES[change];
  print(io, options, { [done]: name }, `${done} ${printable(name)}\n`);
}
