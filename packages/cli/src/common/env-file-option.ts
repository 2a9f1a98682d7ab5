import { InvalidArgumentError, Option } from 'commander';

/**
 * Refuses a second file of settings. Node.js and Docker merge such files, so the settings of the first would be
 * silently lost.
 */
export function refuseRepeated(option: Option): Option {
  return option.argParser((path: string, earlier: string | undefined) => {
    if (earlier === undefined || earlier === path) return path;
    throw new InvalidArgumentError(
      `${option.long} can be specified only once. A member reads one --env-file and one QUORATE_SETTINGS_FILE.`,
    );
  });
}

export function envFileOption(description: string): Option {
  return refuseRepeated(new Option('--env-file <path>', description));
}
