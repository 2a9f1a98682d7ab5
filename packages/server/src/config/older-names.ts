/**
 * Chooses between a setting's older variable (SERVER_ADDRESS) and the newer one that is named after its flag
 * (QUORATE_LISTEN), and warns if the two disagree.
 */

import { locationOf, type RawValue } from './raw-value.js';
import type { Setting } from './settings.js';
import { IMAGE_DEFAULTS, VARIABLE_ALIASES } from './variables.js';

/** Returns the variable that is named after the flag, or `name` itself if the setting has only one variable. */
export function newerNameOf(name: string): string {
  return VARIABLE_ALIASES.get(name) ?? name;
}

/**
 * Returns the variable to read from one source. The older variable wins even if it is empty, because
 * `docker run -e SERVICE_RAFT_STORE_DIR=` clears the image's default.
 */
export function effectiveVariable(olderName: string, isOlderDefined: boolean): string {
  return isOlderDefined ? olderName : newerNameOf(olderName);
}

/**
 * If the newer variable in the environment differs from the older variable in the env file, adds a warning and returns
 * the value to use. Otherwise returns undefined.
 */
export function resolveAliasConflict(
  { name, variable }: Setting<unknown>,
  given: RawValue | undefined,
  inEnvFile: RawValue | undefined,
  warnings: string[],
): RawValue | undefined {
  if (given === undefined || inEnvFile === undefined) return undefined;
  if (given.origin !== 'environment' || given.variable === name || inEnvFile.variable !== name) return undefined;
  if (inEnvFile.readings.at(-1) === given.readings.at(-1)) return undefined;

  // A script may export a QUORATE_DATA_DIR of its own, which releases up to 0.10.0 ignored. The env file's older
  // variable then wins, so that its member keeps its own directory.
  const isMeant = given.readings[0] === IMAGE_DEFAULTS[variable];
  const [used, unused] = isMeant ? [given, inEnvFile] : [inEnvFile, given];
  warnings.push(`${used.variable} (${locationOf(used)}) overrides ${unused.variable} (${locationOf(unused)})`);
  return used;
}

/** Returns a warning for each setting whose two variables differ within one source. */
export function aliasConflictWarnings(
  location: string,
  textOf: (name: string) => string | undefined,
): readonly string[] {
  return [...VARIABLE_ALIASES]
    .filter(([older, plain]) => textOf(plain) && textOf(older) !== undefined && textOf(older) !== textOf(plain))
    .map(
      ([older, plain]) => `${location}: ${older} overrides ${plain}: they are one setting, so set only one of the two`,
    );
}

/** Like aliasConflictWarnings(), for the environment. Overriding a default of the Docker image gets no warning. */
export function environmentAliasWarnings(env: Readonly<Record<string, string | undefined>>): readonly string[] {
  return aliasConflictWarnings('environment', (name) => (env[name] === IMAGE_DEFAULTS[name] ? undefined : env[name]));
}
