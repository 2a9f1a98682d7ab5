/** Defines the options and help text for `quorate schedule`. The implementation is loaded on demand. */
import type { Command } from 'commander';
import type { CliIo } from '../common/io.js';
import { addExamples, type ClientFlags, clientCommand } from '../connection/client-command.js';

export function addSchedules(program: Command, io: CliIo): void {
  const schedule = program.command('schedule').description('Show, trigger and pause schedules.');

  const list = clientCommand(schedule, 'list', 'List the schedules, with their last and next runs.')
    .argument('[prefix]', 'beginning of the names; a user must be allowed to read all keys that begin with it', '')
    .action(async (prefix: string, options: ClientFlags) => (await import('./reports.js')).list(io, prefix, options));
  addExamples(list, 'quorate schedule list', 'quorate schedule list app/ --json');

  clientCommand(schedule, 'show', 'Show a schedule with its last ten runs and its processes.')
    .argument('<schedule>')
    .action(async (name: string, options: ClientFlags) => (await import('./reports.js')).show(io, name, options));

  const descriptions = [
    ['trigger', 'Ask for a run now, or after the run in progress. Does not wait for the run.'],
    ['pause', 'Skip the planned runs. A run in progress continues.'],
    ['resume', 'Resume a paused schedule at its next planned run.'],
    ['destroy', 'Delete a schedule that no process runs any more.'],
  ] as const;
  for (const [change, description] of descriptions) {
    clientCommand(schedule, change, description)
      .argument('<schedule>')
      .action(async (name: string, options: ClientFlags) =>
        (await import('./changes.js')).changeSchedule(io, change, name, options),
      );
  }
}
