/**
 * Lists the settings' environment variables, and detects typos such as a missing line break or `=`. Every name that
 * these functions return comes from the table of settings, so a message may show it.
 */
import { editDistance, nearest } from '@quorate/api/common';
import { interpretVariable } from './readings.js';
import { OTHER_VARIABLES, type Setting, settingKeys, settings } from './settings.js';

/** A secret has a second variable, which names a file. Container platforms and systemd hand out secrets as files. */
export function variablesOf({ name, secret }: Pick<Setting<unknown>, 'name' | 'secret'>): readonly string[] {
  return secret ? [name, `${name}_FILE`] : [name];
}

/** Maps a setting's older variable (SERVER_ADDRESS) to the one named after its flag (QUORATE_LISTEN). */
export const VARIABLE_ALIASES: ReadonlyMap<string, string> = new Map(
  Object.values(settings).flatMap(({ name, variable }) => (name === variable ? [] : [[name, variable]])),
);

/** The defaults that deploy/Dockerfile puts into the environment. */
export const IMAGE_DEFAULTS: Readonly<Record<string, string>> = {
  QUORATE_LISTEN: ':2379',
  QUORATE_PEER_LISTEN: ':2380',
  QUORATE_DATA_DIR: '/data/member',
  QUORATE_ENDPOINTS: 'localhost:2379',
};

export const VARIABLES: readonly string[] = [
  ...settingKeys.flatMap((key) => variablesOf(settings[key])),
  ...VARIABLE_ALIASES.values(),
  ...OTHER_VARIABLES,
];

/** The settings without which a member lets everybody in, and the file that may hold them. */
export const SECURITY_VARIABLES: readonly string[] = VARIABLES.filter((name) =>
  /^QUORATE_(?:ROOT|JOIN|TLS|PEER_TLS|SETTINGS)_/.test(name),
);

const SECRETS = settingKeys.filter((key) => settings[key].secret).map((key) => settings[key].name);
/**
 * Minimum characters after a secret's variable name that count as its value with a missing `=`. Fewer may be a variant
 * such as QUORATE_ROOT_PASSWORD2.
 */
const APPENDED_SECRET_CHARS_MIN = 8;
/**
 * Number of letters from which a name may have two typos. Two letters turn QUORATE_TLS_DIR into a script's own
 * QUORATE_TMP_DIR.
 */
const LONG_NAME_LETTERS = 16;

const OFF = /^(?:false|f|no|none|off|disabled?|0)?$/i;
const TLS_SWITCHES = ['QUORATE_TLS_CERT_FILE', 'QUORATE_TLS_DIR', 'QUORATE_TLS_AUTO'];
/**
 * Wrong names that users may guess for each security feature, and the real settings that turn it on. A script's own
 * QUORATE_ROOT_DIR or QUORATE_JOIN_ADDR must not match.
 */
const GUESSED_NAMES: readonly (readonly [RegExp, readonly string[]])[] = [
  [/^QUORATE_(?:TLS|SSL)(?:_|$)/, TLS_SWITCHES],
  [/^QUORATE_PEER_TLS(?:_|$)/, ['QUORATE_PEER_TLS_CERT_FILE', ...TLS_SWITCHES]],
  [/^QUORATE_ROOT_(?:PASS|PW|SECRET|CERT)/, ['QUORATE_ROOT_PASSWORD', 'QUORATE_ROOT_CERTIFICATE']],
  [/^QUORATE_JOIN_(?:TOK|PASS|SECRET|KEY)/, ['QUORATE_JOIN_TOKEN']],
];

/** Returns the one of `names` that the text assigns a value to, in capital or small letters. */
export function findAssignedName(text: string, names: readonly string[] = VARIABLES): string | undefined {
  if (!text.includes('=')) return undefined;
  const capitals = text.toUpperCase().replace(/[ \t]+/g, ' ');
  return names.find((name) => capitals.includes(`${name}=`) || capitals.includes(`${name} =`));
}

/** The end of a sentence about a value in which findAssignedName() has found `name`. */
export function embeddedAssignmentMessage(name: string): string {
  return `contains ${name}=, so a line break or closing quote is probably missing: put each setting on its own line`;
}

/**
 * Returns an error for each of the variables `names` whose value holds another one. Docker and systemd pass on a line
 * with two settings as one variable.
 */
export function mergedVariableErrors(
  env: Readonly<Record<string, string | undefined>>,
  names: readonly string[] = VARIABLES,
): readonly string[] {
  return names.flatMap((name) => {
    const swallowed = findAssignedName(interpretVariable(env[name] ?? '').at(-1) ?? '', names);
    return swallowed === undefined ? [] : [`${name} (environment): the value ${embeddedAssignmentMessage(swallowed)}`];
  });
}

/**
 * Returns the secret whose value follows its name without `=`. Such a line passes for an assignment if the value has a
 * `=` of its own.
 */
export function secretMissingEquals(variable: string): string | undefined {
  const capitals = variable.toUpperCase();
  return SECRETS.find(
    (name) =>
      capitals.startsWith(name) &&
      capitals[name.length] !== '_' &&
      capitals.length >= name.length + APPENDED_SECRET_CHARS_MIN,
  );
}

function sorted(letters: string): string {
  return letters.split('').toSorted().join('');
}

export function lettersOf(name: string): string {
  return name.toUpperCase().replace(/[^A-Z]/g, '');
}

/** Returns the one of `names` from which a variable that is no setting differs by one or two letters. */
export function misspeltAs(variable: string, names: readonly string[]): string | undefined {
  const letters = lettersOf(variable);
  const isClose = (known: string): boolean => {
    const isSwap = sorted(known) === sorted(letters);
    const typosMax = known.length < LONG_NAME_LETTERS && !isSwap ? 1 : 2;
    return Math.abs(known.length - letters.length) <= typosMax && editDistance(known, letters) <= typosMax;
  };
  if (VARIABLES.includes(variable.toUpperCase()) || !names.map(lettersOf).some(isClose)) return undefined;
  const meant = nearest(variable, VARIABLES);
  return names.find((name) => name === meant);
}

/**
 * If an unknown variable seems meant to turn on a security feature that is off, returns the setting that would turn it
 * on.
 */
export function intendedSecuritySetting(
  variable: string,
  value: string,
  textOf: (name: string) => string,
): string | undefined {
  if (VARIABLES.includes(variable) || secretMissingEquals(variable) !== undefined || OFF.test(value)) return undefined;
  const [, switches = []] = GUESSED_NAMES.find(([guess]) => guess.test(variable)) ?? [];
  return switches.some((name) => !OFF.test(textOf(name) + textOf(`${name}_FILE`))) ? undefined : switches[0];
}

/** Returns the end of the warning about an unknown variable. */
export function unknownVariableMessage(variable: string): string {
  const capitals = variable.toUpperCase();
  const suggestion = VARIABLES.find((name) => capitals === `QUORATE_${name}`) ?? nearest(capitals, VARIABLES);
  return `is not a setting and is ignored${suggestion === undefined ? '' : `; did you mean ${suggestion}?`}`;
}
