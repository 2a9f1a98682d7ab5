/**
 * Knows the names of the settings' variables, and recognizes one that a lost line end or a lost `=` has made part of something else.
 * Every name that these functions return comes from the table of settings, so a message may show it.
 */
import { editDistance, nearest } from '@quorate/api/common/nearest';
import { OTHER_VARIABLES, type Setting, settingKeys, settings } from './settings.js';

/** A secret has a second variable, which names a file. Container platforms and systemd hand out secrets as files. */
export function variablesOf({ name, secret }: Pick<Setting<unknown>, 'name' | 'secret'>): readonly string[] {
  return secret ? [name, `${name}_FILE`] : [name];
}

export const VARIABLES: readonly string[] = [
  ...settingKeys.flatMap((key) => variablesOf(settings[key])),
  ...OTHER_VARIABLES,
];

/** The settings without which a member lets everybody in, and the file that may hold them. */
export const PROTECTING: readonly string[] = VARIABLES.filter((name) =>
  /^QUORATE_(?:ROOT|JOIN|TLS|PEER_TLS|SETTINGS)_/.test(name),
);

const SECRETS = settingKeys.filter((key) => settings[key].secret).map((key) => settings[key].name);
/** Shortest text behind the name of a secret that is taken for the secret, and not for a variant such as QUORATE_ROOT_PASSWORD2. */
const GLUED_MIN = 8;
const TYPOS_MAX = 2;

/** Returns the one of `names` that the text assigns a value to, in capital or small letters. */
export function assignedIn(text: string, names: readonly string[] = VARIABLES): string | undefined {
  if (!text.includes('=')) return undefined;
  const capitals = text.toUpperCase().replace(/[ \t]+/g, ' ');
  return names.find((name) => capitals.includes(`${name}=`) || capitals.includes(`${name} =`));
}

/** The end of a sentence about a value in which assignedIn() has found `name`. */
export function holdsAssignment(name: string): string {
  return `holds ${name}=, so a line end or a closing quote seems to be missing: give each setting a line of its own`;
}

/** Returns the secret whose value follows its name without `=`. Such a line passes for an assignment if the value has a `=` of its own. */
export function gluedSecretIn(variable: string): string | undefined {
  const capitals = variable.toUpperCase();
  return SECRETS.find(
    (name) => capitals.startsWith(name) && capitals[name.length] !== '_' && capitals.length >= name.length + GLUED_MIN,
  );
}

export function lettersOf(name: string): string {
  return name.toUpperCase().replace(/[^A-Z]/g, '');
}

/** Returns the one of `names` from which a variable that is no setting differs by at most two letters. */
export function misspeltAs(variable: string, names: readonly string[]): string | undefined {
  const letters = lettersOf(variable);
  const isClose = (known: string): boolean =>
    Math.abs(known.length - letters.length) <= TYPOS_MAX && editDistance(known, letters) <= TYPOS_MAX;
  if (VARIABLES.includes(variable.toUpperCase()) || !names.map(lettersOf).some(isClose)) return undefined;
  const meant = nearest(variable, VARIABLES);
  return names.find((name) => name === meant);
}

/** The end of a sentence about a variable that is no setting. */
export function isIgnored(variable: string): string {
  const suggestion = nearest(variable.toUpperCase(), VARIABLES);
  return `is not a setting and is ignored${suggestion === undefined ? '' : `; did you mean ${suggestion}?`}`;
}
