/** Defines the options and help text for `quorate queue`. The implementation is loaded on demand. */
import { type Command, InvalidArgumentError, Option } from 'commander';
import type { CliIo } from '../common/io.js';
import { addExamples, type ClientFlags, clientCommand, parseDuration } from '../connection/client-command.js';
import type { JobAddFlags, JobSelectionFlags } from './changes.js';
import type { JobsFlags } from './reports.js';

const STATES = ['running', 'waiting', 'delayed', 'failed', 'done'] as const;

export function addQueues(program: Command, io: CliIo): void {
  const queue = program.command('queue').description('Show and change job queues.');
  addReports(queue, io);
  addJobChanges(queue, io);
  addQueueChanges(queue, io);
}

function integerParser(least: number): (value: string) => number {
  return (value) => {
    if (/^-?\d{1,15}$/.test(value) && Number(value) >= least) return Number(value);
    throw new InvalidArgumentError(`A whole number, at least ${least}.`);
  };
}

function addReports(queue: Command, io: CliIo): void {
  const list = clientCommand(
    queue,
    'list',
    'List the queues, with their numbers of jobs and workers, and how long the oldest ready job has waited.',
  )
    .argument('[prefix]', 'beginning of the names; a user must be allowed to read all keys that begin with it', '')
    .action(async (prefix: string, options: ClientFlags) => (await import('./reports.js')).list(io, prefix, options));
  addExamples(list, 'quorate queue list', 'quorate queue list app/ --json');

  clientCommand(queue, 'show', 'Show the numbers of jobs in a queue, and its workers with their settings.')
    .argument('<queue>')
    .action(async (name: string, options: ClientFlags) => (await import('./reports.js')).show(io, name, options));

  const jobs = clientCommand(queue, 'jobs', 'List the jobs of a queue. With --json: one line for each job.')
    .argument('<queue>')
    .addOption(
      new Option('--state <state>', 'only the jobs in this state; kept results are listed only with done').choices(
        STATES,
      ),
    )
    .option('--group <name>', 'only the jobs of this group')
    .option('--limit <number>', 'maximum number of jobs; 0 for all', integerParser(0), 100)
    .action(async (name: string, options: JobsFlags) => (await import('./reports.js')).jobs(io, name, options));
  addExamples(jobs, 'quorate queue jobs mail --state failed', 'quorate queue jobs mail --limit 0 --json > mail.jsonl');

  clientCommand(queue, 'get', 'Show one job in full.')
    .argument('<queue>')
    .argument('<id>')
    .action(async (name: string, id: string, options: ClientFlags) =>
      (await import('./reports.js')).get(io, name, id, options),
    );
}

function addJobChanges(queue: Command, io: CliIo): void {
  const add = clientCommand(queue, 'add', 'Add a job, and print its id.')
    .argument('<queue>')
    .argument('<value>', 'JSON')
    .option('--id <id>', 'a job with a known id is not added again (default: random)')
    .option('--delay <duration>', 'time before the job may start', (value) => parseDuration(value))
    .option('--priority <number>', 'jobs with a higher priority start first (default: 0)', integerParser(-1_000_000))
    .option('--group <name>', 'the jobs of one group run one at a time, in order (default: none)')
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
      .option('--group <name>', 'with --all: only the jobs of this group')
      .action(async (queueName: string, ids: readonly string[], options: JobSelectionFlags) =>
        (await import('./changes.js')).changeJobs(io, name, queueName, ids, options),
      );

  const retry = jobCommand('retry', 'Queue failed jobs again.', new Option('--all', 'every failed job, oldest first'));
  addExamples(
    retry,
    'quorate queue retry mail order-7',
    'quorate queue retry mail --all',
    'quorate queue retry webhooks --all --group shop-7',
  );

  jobCommand('promote', 'Let delayed jobs start now.', new Option('--all', 'every delayed job'));

  const remove = jobCommand(
    'remove',
    'Delete jobs.',
    new Option('--all <state>', 'every job in this state').choices(STATES),
  );
  addExamples(
    remove,
    'quorate queue remove mail order-7 order-8',
    'quorate queue remove mail --all failed',
    'quorate queue remove webhooks --all waiting --group shop-7',
  );
}

function addQueueChanges(queue: Command, io: CliIo): void {
  const descriptions = [
    ['pause', 'Stop all workers from starting jobs. Running jobs continue.'],
    ['resume', 'Let the workers of a paused queue start jobs again.'],
    ['destroy', 'Delete all jobs of a queue, and remove it from the list of queues.'],
  ] as const;
  for (const [change, description] of descriptions) {
    clientCommand(queue, change, description)
      .argument('<queue>')
      .action(async (name: string, options: ClientFlags) =>
        (await import('./changes.js')).changeQueue(io, change, name, options),
      );
  }
}
