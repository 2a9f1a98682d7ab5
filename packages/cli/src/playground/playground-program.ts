/** Defines the options and help text for `quorate playground`. The implementation is loaded on demand. */
import { parseDurationMs } from '@quorate/server/config';
import { type Command, InvalidArgumentError, Option } from 'commander';
import type { CliIo } from '../common/io.js';
import { addExamples } from '../connection/client-command.js';
import type { CommandOptions } from './command.js';
import { MEMBERS_MAX, MEMBERS_MIN } from './sizes.js';

export function addPlayground(program: Command, io: CliIo, parsePort: (value: string) => string): void {
  const command = program
    .command('playground')
    .description(
      'Run a local cluster and inject failures from a web page. Ctrl-C stops the cluster and deletes its data.',
    )
    .option('--members <number>', `number of members, from ${MEMBERS_MIN} to ${MEMBERS_MAX}`, parseMembers, 5)
    .option('--port <number>', 'port for the web page (default: any free port)', parsePort)
    .addOption(
      new Option(
        '--election-timeout <duration>',
        'election timeout, from 500ms to 10s. The simulated network delay is 1/15 of this value',
      )
        .argParser(parseElectionMs)
        .default(3000, '3s'),
    )
    .action(async (options: CommandOptions) => (await import('./command.js')).runPlayground(io, options));
  addExamples(command, 'quorate playground', 'quorate playground --members 3 --election-timeout 6s');
}

function parseMembers(value: string): number {
  if (/^\d$/.test(value) && Number(value) >= MEMBERS_MIN && Number(value) <= MEMBERS_MAX) return Number(value);
  throw new InvalidArgumentError(`Expected an integer from ${MEMBERS_MIN} to ${MEMBERS_MAX}.`);
}

function parseElectionMs(value: string): number {
  const durationMs = parseDurationMs(value) ?? 0;
  if (durationMs >= 500 && durationMs <= 10_000) return Math.round(durationMs);
  throw new InvalidArgumentError('Expected a duration from 500ms to 10s.');
}
