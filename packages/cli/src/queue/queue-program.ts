/** Defines the options and help text for `quorate queue`. The implementation is loaded on demand. */
import { type Command, InvalidArgumentError, Option } from 'commander';
import type { CliIo } from '../common/io.js';
import { addExamples, type ClientFlags, clientCommand, parseDuration } from '../connection/client-command.js';
import type { GroupParallelFlags, JobAddFlags, JobSelectionFlags } from './changes.js';
import type { JobsFlags } from './reports.js';

const STATES = ['running', 'waiting', 'delayed', 'failed', 'done'] as const;

export function addQueues(program: Command, io: CliIo): void {
  const queue = program.command('queue').description('Inspect and manage job queues.');
  addReports(queue, io);
  addJobChanges(queue, io);
  addRepeatChanges(queue, io);
  addQueueChanges(queue, io);
  addGroupParallel(queue, io);
}

function integerParser(least: number): (value: string) => number {
  return (value) => {
    if (/^-?\d{1,15}$/.test(value) && Number(value) >= least) return Number(value);
    throw new InvalidArgumentError(`Expected an integer of at least ${least}.`);
  };
}

function addReports(queue: Command, io: CliIo): void {
  const list = clientCommand(
    queue,
    'list',
    'List queues with their job and worker counts, and how long the oldest ready job has waited.',
  )
    .argument(
      '[prefix]',
      'list only queues with this name prefix; requires read permission on all keys with the prefix',
      '',
    )
    .action(async (prefix: string, options: ClientFlags) => (await import('./reports.js')).list(io, prefix, options));
  addExamples(list, 'quorate queue list', 'quorate queue list app/ --json');

  clientCommand(queue, 'show', "Show a queue's job counts, workers and worker settings.")
    .argument('<queue>')
    .action(async (name: string, options: ClientFlags) => (await import('./reports.js')).show(io, name, options));

  const jobs = clientCommand(queue, 'jobs', 'List the jobs in a queue. With --json, print one line per job.')
    .argument('<queue>')
    .addOption(
      new Option('--state <state>', 'list only jobs in this state; by default, completed jobs are omitted').choices(
        STATES,
      ),
    )
    .option('--group <name>', 'list only jobs in this group')
    .option('--limit <number>', 'maximum number of jobs to list, or 0 for no limit', integerParser(0), 100)
    .action(async (name: string, options: JobsFlags) => (await import('./reports.js')).jobs(io, name, options));
  addExamples(
    jobs,
    'quorate queue jobs mail --state failed',
    '(set -C; quorate queue jobs mail --limit 0 --json > mail.jsonl)',
  );

  clientCommand(queue, 'get', 'Show the details of a job, and the state of each of its parts.')
    .argument('<queue>')
    .argument('<id>')
    .action(async (name: string, id: string, options: ClientFlags) =>
      (await import('./reports.js')).get(io, name, id, options),
    );

  clientCommand(queue, 'repeats', 'List the repeats of a queue, which add a job at each time of a cron pattern.')
    .argument('<queue>')
    .action(async (name: string, options: ClientFlags) => (await import('./reports.js')).repeats(io, name, options));

  clientCommand(queue, 'get-repeat', 'Show one repeat.')
    .argument('<queue>')
    .argument('<id>')
    .action(async (name: string, id: string, options: ClientFlags) =>
      (await import('./reports.js')).getRepeat(io, name, id, options),
    );
}

function addJobChanges(queue: Command, io: CliIo): void {
  const add = clientCommand(queue, 'add', 'Add a job and print its ID.')
    .argument('<queue>')
    .argument('<value>', 'job payload, as JSON')
    .option('--id <id>', 'job ID, used to prevent duplicate jobs (default: a random ID)')
    .option('--delay <duration>', 'delay before the job can start', (value) => parseDuration(value))
    .option(
      '--priority <number>',
      'job priority; higher-priority jobs start first (default: 0)',
      integerParser(-1_000_000),
    )
    .option(
      '--group <name>',
      'job group; jobs in the same group start in order, by default one at a time (default: none)',
    )
    .option('--attempts <number>', "maximum number of attempts (default: the worker's setting)", integerParser(1))
    .action(async (name: string, value: string, options: JobAddFlags) =>
      (await import('./changes.js')).add(io, name, value, options),
    );
  addExamples(add, `quorate queue add mail '{"to":"ada@example.com"}' --delay 5m`);

  const jobCommand = (name: 'retry' | 'promote' | 'remove', description: string, all: Option): Command =>
    clientCommand(queue, name, description)
      .argument('<queue>')
      .argument('[id...]')
      .addOption(all)
      .option('--group <name>', 'restrict --all to jobs in this group')
      .action(async (queueName: string, ids: readonly string[], options: JobSelectionFlags) =>
        (await import('./changes.js')).changeJobs(io, name, queueName, ids, options),
      );

  const retry = jobCommand('retry', 'Retry failed jobs.', new Option('--all', 'retry all failed jobs, oldest first'));
  addExamples(
    retry,
    'quorate queue retry mail order-7',
    'quorate queue retry mail --all',
    'quorate queue retry webhooks --all --group shop-7',
  );

  jobCommand(
    'promote',
    'Make delayed jobs ready to run immediately.',
    new Option('--all', 'make all delayed jobs ready to run'),
  );

  const remove = jobCommand(
    'remove',
    'Delete jobs, and their pending parts.',
    new Option('--all <state>', 'delete all jobs in this state').choices(STATES),
  );
  addExamples(
    remove,
    'quorate queue remove mail order-7 order-8',
    'quorate queue remove mail --all failed',
    'quorate queue remove webhooks --all waiting --group shop-7',
  );
}

function addRepeatChanges(queue: Command, io: CliIo): void {
  const descriptions = [
    ['pause', 'Make a repeat skip its times until it is resumed.'],
    ['resume', 'Let a paused repeat go on with its next planned time.'],
    ['remove', 'Delete a repeat. The jobs that it has added stay.'],
  ] as const;
  for (const [change, description] of descriptions) {
    clientCommand(queue, `${change}-repeat`, description)
      .argument('<queue>')
      .argument('<id>')
      .action(async (name: string, id: string, options: ClientFlags) =>
        (await import('./changes.js')).changeRepeat(io, change, name, id, options),
      );
  }
}

function addGroupParallel(queue: Command, io: CliIo): void {
  const command = clientCommand(queue, 'group-parallel', 'Show or set how many jobs of a group may run at a time.')
    .argument('<queue>')
    .argument('[count]', 'new limit, across all workers', integerParser(1))
    .option('--group <name>', 'group whose limit to show or set (default: all groups without a limit of their own)')
    .option('--unset', 'remove the limit, so that the default applies again')
    .action(async (name: string, count: number | undefined, options: GroupParallelFlags) =>
      (await import('./changes.js')).groupParallel(io, name, count, options),
    );
  addExamples(
    command,
    'quorate queue group-parallel mail --group shop-7',
    'quorate queue group-parallel mail 5 --group shop-7',
    'quorate queue group-parallel mail --unset --group shop-7',
  );
}

function addQueueChanges(queue: Command, io: CliIo): void {
  const descriptions = [
    ['pause', 'Pause a queue so that workers start no new jobs. Running jobs continue.'],
    ['resume', 'Resume a paused queue.'],
    ['destroy', 'Delete a queue, with all of its jobs and repeats.'],
  ] as const;
  for (const [change, description] of descriptions) {
    clientCommand(queue, change, description)
      .argument('<queue>')
      .action(async (name: string, options: ClientFlags) =>
        (await import('./changes.js')).changeQueue(io, change, name, options),
      );
  }
}
