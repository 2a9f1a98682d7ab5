/** The options with which a command names a past state. past.ts turns them into a revision. */
import { type Command, InvalidArgumentError, Option } from 'commander';
import { atOption, TIME_HELP } from '../common/time-option.js';

export interface PointInTimeOptions {
  readonly revision?: number;
  /** Milliseconds since 1970. */
  readonly at?: number;
}

/** Adds `--revision` and `--at`. `purpose` begins the description of both, as in `read the data as of`. */
export function addPointInTimeOptions(command: Command, purpose: string): Command {
  return command
    .addOption(new Option('--revision <number>', `${purpose} this revision`).argParser(parseRevision).conflicts('at'))
    .addOption(atOption(`${purpose} this time, rounded down to the second`))
    .addHelpText('after', TIME_HELP);
}

function parseRevision(value: string): number {
  const revision = /^\d+$/.test(value) ? Number(value) : 0;
  if (revision < 1 || !Number.isSafeInteger(revision)) throw new InvalidArgumentError('Expected a positive integer.');
  return revision;
}
