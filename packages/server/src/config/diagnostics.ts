/**
 * Reports mistakes that parsing alone would miss: unknown variables, misspelt security settings, and secrets that look
 * like unexpanded placeholders. No message shows a value, because any value may be a secret.
 */

import { locationOf, type Problems, type RawValue } from './raw-value.js';
import { ANGLE_PLACEHOLDER, PLACEHOLDER, unexpandedMessage, VARIABLE_REFERENCE } from './readings.js';
import { settingKeys, settings } from './settings.js';
import { type ConfigSources, type Files, find } from './sources.js';
import {
  findAssignedName,
  intendedSecuritySetting,
  lettersOf,
  misspeltAs,
  SECURITY_VARIABLES,
  secretMissingEquals,
  unknownVariableMessage,
  VARIABLES,
} from './variables.js';

const UNEXPANDED_MESSAGE = 'the value is an unexpanded variable reference: specify the secret itself';

/** Reports unknown environment variables. They have no line number, so the warning must show the name. */
export function reportUnknown(env: ConfigSources['env'], { errors, warnings }: Problems): void {
  const names = namesIn(env, /^(?:QUORATE|SERVICE_RAFT)_/).filter(isSetByUser);
  for (const name of names.filter((one) => !VARIABLES.includes(one))) {
    const glued = secretMissingEquals(name);
    if (glued !== undefined) errors.push(`environment: missing "=" after ${glued}`);
    else warnings.push(`environment: ${/^\w*/.exec(name)?.[0]} ${unknownVariableMessage(name)}`);
  }
}

function namesIn(values: Readonly<Record<string, string | undefined>>, pattern: RegExp): readonly string[] {
  return Object.keys(values)
    .filter((name) => pattern.test(name))
    .toSorted();
}

/**
 * False for a variable that Kubernetes injects, such as QUORATE_PORT_8888_TCP_ADDR. Any other variable is assumed to be
 * set by the user.
 */
function isSetByUser(name: string): boolean {
  return !/_SERVICE_(?:HOST|PORT(?:_\w+)?)$|_PORT(?:_\d+_(?:TCP|UDP|SCTP)(?:_(?:PROTO|PORT|ADDR))?)?$/.test(name);
}

/** Reports a security setting that is not set, although another program's variable or a misspelt name holds it. */
export function reportMistypedSecuritySettings(
  sources: ConfigSources,
  file: Files,
  { errors, warnings }: Problems,
): void {
  const { env, flags } = sources;
  const flagged = new Map(settingKeys.map((key) => [settings[key].name, flags[key]]));
  const textOf = (name: string): string => find(name, flagged.get(name), sources, file)?.readings.at(-1) ?? '';
  const isSet = (name: string): boolean =>
    env[name] !== undefined ||
    file.values.has(name) ||
    file.overriding?.values.has(name) === true ||
    textOf(name) !== '';

  const unset = SECURITY_VARIABLES.filter((name) => ![name, `${name}_FILE`, name.replace(/_FILE$/, '')].some(isSet));
  const meantBy = (variable: string, value: string): string | undefined =>
    misspeltAs(variable, unset) ??
    (isSetByUser(variable) ? intendedSecuritySetting(variable, value, textOf) : undefined);

  for (const [variable, value = ''] of Object.entries(env)) {
    const meant = value === '' ? undefined : unset.find((name) => lettersOf(name) === lettersOf(variable));
    if (meant !== undefined) {
      errors.push(
        `environment: a variable looks like a misspelling of ${meant}: correct the case or punctuation of its name`,
      );
    }

    const misspelt = value === '' || meant !== undefined ? undefined : meantBy(variable, value);
    if (misspelt !== undefined) {
      errors.push(`environment: ${misspelledMessage(misspelt)} ${/^\w*/.exec(variable)?.[0]}`);
    }

    // The variable may hold the text on purpose, as a package manager's list of scripts does.
    const held = VARIABLES.includes(variable) ? undefined : findAssignedName(value, unset);
    if (held !== undefined) warnings.push(`environment: ${held}= is part of another variable's value, and is not set`);
  }

  for (const { path, values } of file.overriding === undefined ? [file] : [file, file.overriding]) {
    for (const [variable, { line, readings }] of values) {
      const misspelt =
        readings[0] === '' || variable !== variable.toUpperCase() ? undefined : meantBy(variable, readings[0] ?? '');
      if (misspelt !== undefined) errors.push(`${path} line ${line}: ${misspelledMessage(misspelt)}`);
    }
  }
}

function misspelledMessage(name: string): string {
  return `a variable looks like a misspelling of ${name}, which is not set: rename or remove the variable`;
}

/** Reports a secret that looks like a placeholder, and returns whether it must be refused as a new secret. */
export function isUnexpanded(name: string, found: RawValue, { errors, warnings }: Problems): boolean {
  const matches = (pattern: RegExp): boolean => found.readings.some((text) => pattern.test(text));
  const location = `${name} (${locationOf(found)})`;
  if (matches(ANGLE_PLACEHOLDER)) {
    warnings.push(`${location}: the value looks like a placeholder in angle brackets, and that text is the secret`);
  }
  if (!matches(VARIABLE_REFERENCE) && !matches(PLACEHOLDER)) return false;
  if (matches(VARIABLE_REFERENCE)) errors.push(`${location}: ${UNEXPANDED_MESSAGE}`);
  else if (found.isWholeFile === true) {
    warnings.push(`${location}: the file holds what looks like a placeholder, and that text is the secret`);
  } else warnings.push(`${location}: ${unexpandedMessage(name)}. If that text is in use, change the secret`);
  return found.isWholeFile !== true;
}
