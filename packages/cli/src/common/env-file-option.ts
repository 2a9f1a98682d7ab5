import { InvalidArgumentError, Option } from 'commander';

/** The flag is refused if it comes twice. Node.js and Docker merge such files, so the settings of the first would be lost in silence. */
export function envFileOption(description: string): Option {
  return new Option('--env-file <path>', description).argParser((path: string, earlier: string | undefined) => {
    if (earlier === undefined) return path;
    throw new InvalidArgumentError('Give --env-file once, and name a second file in QUORATE_SETTINGS_FILE.');
  });
}
