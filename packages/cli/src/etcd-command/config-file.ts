/**
 * Reads the YAML file of `--config-file` into the values of flags. As in etcd, most keys are the names of flags, those of TLS stand in two
 * sections, and durations are nanoseconds.
 */
import { readFileSync } from 'node:fs';
import { nearest } from '@quorate/api/common/nearest';
import { printable } from '@quorate/server/common/printable';
import { decodeTextFile, TextFileError } from '@quorate/server/config/text-file';
import { parseDocument } from 'yaml';
import { type Arguments, type FlagValues, problemOf } from './arguments.js';
import { type EtcdFlag, flagsByName } from './flags.js';

const TLS_KEYS = [
  'cert-file',
  'key-file',
  'client-cert-file',
  'client-key-file',
  'client-cert-auth',
  'trusted-ca-file',
  'auto-tls',
];

/** The flag for each key of a section. */
const SECTION_FLAGS: ReadonlyMap<string, string> = new Map([
  ...TLS_KEYS.map((key) => [`client-transport-security.${key}`, key] as const),
  ...TLS_KEYS.map((key) => [`peer-transport-security.${key}`, `peer-${key}`] as const),
  ['client-transport-security.allowed-hostname', 'client-cert-allowed-hostname'],
  ['peer-transport-security.allowed-hostname', 'peer-cert-allowed-hostname'],
  ['peer-transport-security.allowed-cn', 'peer-cert-allowed-cn'],
  ['peer-transport-security.skip-client-san-verification', 'peer-skip-client-san-verification'],
  ['socket-options.reuse-port', 'socket-reuse-port'],
  ['socket-options.reuse-address', 'socket-reuse-address'],
  ['discovery-config.token', 'discovery-token'],
  ['discovery-config.client.endpoints', 'discovery-endpoints'],
]);

const SECTION_KEYS: ReadonlyMap<string, string> = new Map([...SECTION_FLAGS].map(([key, flag]) => [flag, key]));

/**
 * These keys restrict who may connect, and have no flag. A member that ignored them would let more clients in than etcd does. The last two
 * are names in etcd's source, and the only way to give etcd a revocation list in this file.
 */
const REFUSED_KEYS: ReadonlyMap<string, string> = new Map([
  ['client-transport-security.allowed-cn', 'use users and roles, or allowed-hostname'],
  ['clienttlsinfo', 'use client-transport-security, and client-crl-file at the top level'],
  ['peertlsinfo', 'use peer-transport-security, and peer-crl-file at the top level'],
]);

const NANOSECONDS_PER_MS = 1e6;

/** Reads the file. As in etcd, it replaces the `given` flags and variables. */
export function readConfigFile(file: string, given: FlagValues): Exclude<Arguments, { kind: 'help' }> {
  const root = parse(file);
  if (typeof root === 'string') return { kind: 'wrong', errors: [`--config-file ${printable(file)} ${root}`] };
  const values = new Map<string, string>();
  const [errors, warnings]: [string[], string[]] = [[], []];
  for (const [key, value] of leavesOf(root, '')) {
    const place = `${printable(file)}: ${printable(key)}`;
    const flag = flagOf(key);
    if (REFUSED_KEYS.has(key)) errors.push(`${place} is refused: ${REFUSED_KEYS.get(key)}`);
    else if (isSection(key)) errors.push(`${place} must be a section, with its keys indented below it`);
    else if (flag === undefined) warnings.push(`${place} is ignored: ${whyUnknown(key)}`);
    else {
      const text = textOf(flag, value);
      const problem = text === undefined ? 'a value or a list of values is allowed' : problemOf(flag, text);
      if (text !== undefined && problem === undefined) values.set(flag.name, text);
      else errors.push(`${place} has an invalid value: ${problem === 'parse error' ? ALLOWED[flag.kind] : problem}`);
    }
  }
  // Only the command line requires this flag beside --listen-client-urls.
  if (!values.has('advertise-client-urls')) values.set('advertise-client-urls', '');
  const unused = [...given.keys()].filter((name) => name !== 'config-file').map((name) => `--${name}`);
  if (unused.length > 0)
    warnings.push(`--config-file replaces all other flags and ETCD_* variables: ${unused.join(', ')}`);
  return errors.length > 0 ? { kind: 'wrong', errors } : { kind: 'values', values, warnings };
}

const ALLOWED: Readonly<Partial<Record<EtcdFlag['kind'], string>>> = {
  boolean: 'true or false is allowed',
  integer: 'a whole number is allowed',
  natural: 'a whole number from 0 on is allowed',
  duration: 'nanoseconds or a duration such as 5s are allowed',
};

/** Returns the file's top-level mapping, or the end of a sentence that says why there is none. */
function parse(file: string): object | string {
  try {
    // etcd's parser takes the last of two equal keys.
    const options = { merge: true, uniqueKeys: false, prettyErrors: true, logLevel: 'silent' } as const;
    const document = parseDocument(decodeTextFile(readFileSync(file)), options);
    const [error] = document.errors;
    // The rest of the message quotes the file, which may hold a secret.
    if (error !== undefined) return `is not YAML: ${error.message.split('\n')[0]?.replace(/:$/, '')}`;
    const root: unknown = document.toJS() ?? {};
    return isMapping(root) ? root : 'must hold lines of the form `name: value`';
  } catch (error) {
    const message = error instanceof Error ? error.message : String(error);
    return error instanceof TextFileError ? message : `cannot be read: ${message}`;
  }
}

function isMapping(value: unknown): value is object {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** Yields the values that are not empty, under their paths. etcd matches keys without regard to case. */
function* leavesOf(mapping: object, prefix: string): Generator<readonly [key: string, value: unknown]> {
  for (const [name, value] of Object.entries(mapping)) {
    const key = `${prefix}${name.toLowerCase()}`;
    if (isSection(key) && isMapping(value)) yield* leavesOf(value, `${key}.`);
    else if (value !== null && value !== '' && !(Array.isArray(value) && value.length === 0)) yield [key, value];
  }
}

function isSection(key: string): boolean {
  return [...SECTION_FLAGS.keys()].some((known) => known.startsWith(`${key}.`));
}

function flagOf(key: string): EtcdFlag | undefined {
  if (SECTION_KEYS.has(key) || key === 'config-file' || key === 'version') return undefined;
  return flagsByName.get(SECTION_FLAGS.get(key) ?? key);
}

function whyUnknown(key: string): string {
  const place = SECTION_KEYS.get(key);
  if (place !== undefined) return `etcd reads it only as ${place}`;
  const near = nearest(key, [...SECTION_FLAGS.keys(), ...flagsByName.keys()].filter(flagOf));
  return near === undefined ? 'etcd has no such key' : `etcd has no such key; did you mean ${near}?`;
}

/** Returns the value as the flag takes it, or undefined if it is nested. */
function textOf({ kind }: EtcdFlag, value: unknown): string | undefined {
  const items: readonly unknown[] = Array.isArray(value) ? value : [value];
  if (items.some((item) => typeof item === 'object')) return undefined;
  if (kind === 'duration' && typeof value === 'number') return `${(value / NANOSECONDS_PER_MS).toFixed(6)}ms`;
  const text = items.join(',');
  // etcd reads YAML 1.1, in which these words are booleans.
  if (kind === 'boolean' && /^(?:y|yes|on)$/i.test(text)) return 'true';
  if (kind === 'boolean' && /^(?:n|no|off)$/i.test(text)) return 'false';
  return text;
}
