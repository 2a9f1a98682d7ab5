/** The definition of `quorate top`. */
import { type Command, InvalidArgumentError, Option } from 'commander';
import type { CliIo } from '../common/io.js';
import {
  addExamples,
  type ClientFlags,
  clientCommand,
  contextOf,
  parseDuration,
} from '../connection/client-command.js';
import type { TopOptions } from './top.js';

function countParser(max: number): (value: string) => number {
  return (value) => {
    if (!/^[1-9]\d*$/.test(value) || Number(value) > max) {
      throw new InvalidArgumentError(`Expected an integer from 1 to ${max}.`);
    }
    return Number(value);
  };
}

function parseInterval(value: string): number {
  const intervalMs = parseDuration(value);
  if (intervalMs < 100 || intervalMs > 10_000) throw new InvalidArgumentError('Expected a duration from 100ms to 10s.');
  return intervalMs;
}

export function addTop(program: Command, io: CliIo): void {
  const command = clientCommand(
    program,
    'top',
    'Show the callers, methods and key prefixes that generate the most load. Refreshes continuously in a terminal.',
  )
    .addOption(
      new Option('--interval <duration>', 'sampling interval, up to 10s').argParser(parseInterval).default(2000, '2s'),
    )
    .addOption(
      new Option('--sort <measure>', 'column to sort by').choices(['requests', 'bytes', 'time']).default('requests'),
    )
    .option(
      '--depth <number>',
      'group keys by this many leading segments, using "/" and ":" as separators',
      countParser(16),
      2,
    )
    .option('--limit <number>', 'maximum number of rows per table', countParser(50), 10)
    .option('--once', 'print one measurement and exit')
    .action(async (options: ClientFlags & TopOptions) =>
      (await import('./top.js')).top(contextOf(io, options), options),
    );
  addExamples(command, 'quorate top', 'quorate top --sort bytes --depth 3', 'quorate top --interval 10s --json');
}
