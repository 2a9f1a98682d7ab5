/**
 * Reads etcd's flags from the command line and the environment. The syntax is that of Go's flag package, which etcd
 * uses. A flag starts with one or two dashes, and takes its value as `--name value` or `--name=value`. A boolean flag
 * stands alone or uses `=`.
 *
 * Flags have priority over ETCD_* variables, and empty variables are ignored.
 */

import { boolean, mergedVariableErrors, parseDurationMs, VARIABLES } from '@quorate/server/config';
import { nearest } from '@quorate/store/common';
import { type EtcdFlag, etcdFlags, flagsByName, variableOf } from './flags.js';

export type Arguments =
  | { readonly kind: 'help' }
  | { readonly kind: 'wrong'; readonly errors: readonly string[] }
  | {
      readonly kind: 'values';
      readonly values: FlagValues;
      readonly locations: FlagLocations;
      readonly warnings: readonly string[];
    };

/** Maps each flag that was set to its value, already validated against the flag's type. */
export type FlagValues = ReadonlyMap<string, string>;

/** Maps each flag that did not come from the command line to its variable, or to its file, line and key. */
export type FlagLocations = ReadonlyMap<string, string>;

export const ALLOWED_VALUES: Readonly<Partial<Record<EtcdFlag['kind'], string>>> = {
  boolean: 'true or false',
  integer: 'an integer',
  natural: 'a non-negative integer',
  duration: 'a duration such as 5s',
};

/** Known ETCD_* environment variables that do not correspond to a flag. */
const OTHER_VARIABLES: ReadonlySet<string> = new Set(['ETCD_UNSUPPORTED_ARCH']);

export function readArguments(argv: readonly string[], env: Readonly<Record<string, string | undefined>>): Arguments {
  const values = new Map<string, string>();
  const error = readFlags(argv, values);
  if (error === 'help') return { kind: 'help' };
  if (error !== undefined) return { kind: 'wrong', errors: [error] };
  const warnings: string[] = [];
  const errors = [...mergedVariableErrors(env, [...VARIABLES, ...etcdFlags.map(({ name }) => variableOf(name))])];
  const locations = readVariables(env, values, warnings, errors);
  // A configuration file replaces the other ETCD_* variables, so a wrong one does no harm then.
  const hasFile = (values.get('config-file') ?? '') !== '';
  const harmful = errors.filter((one) => !hasFile || !/^ETCD_(?!CONFIG_FILE)/.test(one));
  return harmful.length > 0 ? { kind: 'wrong', errors: harmful } : { kind: 'values', values, locations, warnings };
}

/** Parses `argv` into `values`, and returns the first error, if any. If a flag is repeated, its last value wins. */
function readFlags(argv: readonly string[], values: Map<string, string>): string | undefined {
  const rest = [...argv];
  for (;;) {
    const word = rest.shift();
    if (word === undefined) return undefined;

    const match = /^--?([^-=][^=]*)(?:=(.*))?$/s.exec(word);
    if (word === '--' || match === null) {
      const first = word === '--' ? rest[0] : word;
      if (first === undefined) return undefined;
      return first.startsWith('-') && first !== '-' && word !== '--'
        ? `bad flag syntax: ${first}`
        : `${JSON.stringify(first)} is not a valid flag`;
    }

    const [, name = '', attached] = match;
    if (name === 'h' || name === 'help') return 'help';
    const flag = flagsByName.get(name);
    if (flag === undefined) return `flag provided but not defined: -${name}${suggestion(name)}`;

    const value = attached ?? (flag.kind === 'boolean' ? 'true' : rest.shift());
    if (value === undefined) return `flag needs an argument: -${name}`;
    const problem = validateFlagValue(flag, value);
    if (problem !== undefined) return `invalid value ${JSON.stringify(value)} for flag -${name}: ${problem}`;
    values.set(name, value);
  }
}

function readVariables(
  env: Readonly<Record<string, string | undefined>>,
  values: Map<string, string>,
  warnings: string[],
  errors: string[],
): FlagLocations {
  const locations = new Map<string, string>();
  const byVariable = new Map(etcdFlags.map((flag) => [variableOf(flag.name), flag]));

  for (const variable of Object.keys(env).toSorted()) {
    const value = env[variable];
    if (!variable.startsWith('ETCD_') || value === undefined || value === '') continue;

    const flag = byVariable.get(variable);
    if (flag === undefined || flag.name === 'version') {
      const advice = variable.startsWith('ETCD_ROOT_PASSWORD') ? `: ${AUTH_IS_OFF_WARNING}` : '';
      if (!OTHER_VARIABLES.has(variable)) warnings.push(`unrecognized environment variable ${variable}${advice}`);
      continue;
    }
    if (values.has(flag.name)) {
      warnings.push(`${variable} is shadowed by the flag --${flag.name}`);
      continue;
    }

    locations.set(flag.name, variable);
    if (validateFlagValue(flag, value) === undefined) values.set(flag.name, value);
    else errors.push(`${variable} has an invalid value; allowed: ${ALLOWED_VALUES[flag.kind]}`);
  }
  return locations;
}

export function validateFlagValue(flag: EtcdFlag, value: string): string | undefined {
  switch (flag.kind) {
    case 'boolean':
      return boolean.parse(value) === undefined ? 'parse error' : undefined;
    case 'integer':
      return /^[+-]?\d{1,20}$/.test(value) && BigInt.asIntN(64, BigInt(value)) === BigInt(value)
        ? undefined
        : 'parse error';
    case 'natural':
      return /^\d{1,20}$/.test(value) && BigInt(value) < 2n ** 64n ? undefined : 'parse error';
    case 'duration':
      return parseDurationMs(value) === undefined ? 'parse error' : undefined;
    case 'text':
    case 'urls':
      return undefined;
    default:
      throw new Error(`unexpected kind ${String(flag.kind satisfies never)}`);
  }
}

function suggestion(name: string): string {
  const near = nearest(name, [...flagsByName.keys()]);
  return near === undefined ? '' : `; did you mean --${near}?`;
}

/**
 * The start script of Bitnami's image reads ETCD_ROOT_PASSWORD, so an operator who replaces that image expects a
 * protected store.
 */
const AUTH_IS_OFF_WARNING =
  'authentication is off, and every client has every permission, until you run `etcdctl user add root`, ' +
  '`etcdctl user grant-role root root` and `etcdctl auth enable`';
