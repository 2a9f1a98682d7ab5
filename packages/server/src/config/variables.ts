/** Lists the settings' environment variables, and tells them from unknown ones. */
import { nearest } from '@quorate/store/common';
import { OTHER_VARIABLES, type Setting, settingKeys, settings } from './settings.js';

/** A secret has a second variable, which names a file. Container platforms and systemd hand out secrets as files. */
export function variablesOf({ name, secret }: Pick<Setting<unknown>, 'name' | 'secret'>): readonly string[] {
  return secret ? [name, `${name}_FILE`] : [name];
}

/** Maps a setting's variable (QUORATE_LISTEN) to its second name (SERVER_ADDRESS). */
export const SECOND_NAMES: ReadonlyMap<string, string> = new Map(
  Object.values(settings).flatMap(({ name, secondName }) => (secondName === undefined ? [] : [[name, secondName]])),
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
  ...SECOND_NAMES.values(),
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
    const swallowed = findAssignedName(env[name] ?? '', names);
    return swallowed === undefined ? [] : [`${name} (environment): the value ${embeddedAssignmentMessage(swallowed)}`];
  });
}

/**
 * Returns the secret whose value follows its name without `=`. Such a line passes for an assignment if the value has a
 * `=` of its own.
 */
function secretMissingEquals(variable: string): string | undefined {
  const capitals = variable.toUpperCase();
  return SECRETS.find(
    (name) =>
      capitals.startsWith(name) &&
      capitals[name.length] !== '_' &&
      capitals.length >= name.length + APPENDED_SECRET_CHARS_MIN,
  );
}

/**
 * Whether a variable has one of Quorate's prefixes and a value, but is no setting. A space or a byte order mark may
 * have slipped in before the name.
 */
export function isUnknownOwn(name: string, text: string | undefined): boolean {
  return /^\W*(?:QUORATE[\W_]|SERVICE_RAFT_)/i.test(name) && Boolean(text) && !VARIABLES.includes(name);
}

/** Names an unknown variable, but not a secret that has become a part of its name. */
export function unknownVariableMessage(variable: string): string {
  const glued = secretMissingEquals(variable);
  if (glued !== undefined) return `missing "=" after ${glued}`;

  const shown = /^\s*[\w.-]*/.exec(variable)?.[0] ?? '';
  const capitals = shown.toUpperCase();
  const ending = capitals.replace(/^QUORATE/, '');
  const longer = VARIABLES.filter((name) => `_${name}`.endsWith(ending));
  const suggestion = longer.length === 1 ? longer[0] : nearest(capitals, VARIABLES);
  const advice = suggestion === undefined ? ': rename or remove it' : `; did you mean ${suggestion}?`;
  return `${shown.replace('\ufeff', '(byte order mark)').replace(/\s+/, '(space)')} is not a setting${advice}`;
}
