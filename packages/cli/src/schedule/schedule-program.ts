/** Defines the options and help text for `quorate schedule`. The implementation is loaded on demand. */
import type { Command } from 'commander';
import type { CliIo } from '../common/io.js';
import { addExamples, type ClientFlags, clientCommand } from '../connection/client-command.js';

export function addSchedules(program: Command, io: CliIo): void {
  const schedule = program.command('schedule').description('Show, trigger and pause schedules.');

  const list = clientCommand(schedule, 'list', 'List the schedules, with their last and next runs.')
    .argument(
      '[prefix]',
      'list only schedules with this name prefix; requires read permission on all keys with the prefix',
      '',
    )
    .action(async (prefix: string, options: ClientFlags) => (await import('./reports.js')).list(io, prefix, options));
  addExamples(list, 'quorate schedule list', 'quorate schedule list app/ --json');

  clientCommand(schedule, 'show', 'Show a schedule, its last ten runs and the processes that run it.')
    .argument('<schedule>')
    .action(async (name: string, options: ClientFlags) => (await import('./reports.js')).show(io, name, options));

  const descriptions = [
    ['trigger', 'Trigger a run now, or as soon as the current run finishes. Does not wait for the run to complete.'],
    ['pause', 'Pause a schedule, skipping its planned runs. A run in progress continues.'],
    ['resume', 'Resume a paused schedule at its next planned run.'],
    ['destroy', 'Delete a schedule that is no longer used by any process.'],
  ] as const;
  for (const [change, description] of descriptions) {
    clientCommand(schedule, change, description)
      .argument('<schedule>')
      .action(async (name: string, options: ClientFlags) =>
        (await import('./changes.js')).changeSchedule(io, change, name, options),
      );
  }
}
