/**
 * Reads the YAML file of `--config-file` into the values of flags. As in etcd, most keys are the names of flags, TLS
 * keys are in two sections, and durations are nanoseconds.
 *
 * A message gives the line, and the key if it is one of etcd's. It never holds other text of the file, which may be a
 * secret.
 */

import { printable } from '@quorate/server/common';
import { nearest } from '@quorate/store/common';
import { SettingsFiles } from '../common/settings-files.js';
import { ALLOWED_VALUES, type Arguments, type FlagValues, validateFlagValue } from './arguments.js';
import { type EtcdFlag, flagsByName } from './flags.js';
import { parseYaml, type YamlScalar, type YamlSetting } from './yaml-file.js';

const TLS_KEYS = [
  'cert-file',
  'key-file',
  'client-cert-file',
  'client-key-file',
  'client-cert-auth',
  'trusted-ca-file',
  'auto-tls',
];

/** Maps each nested YAML key (`section.key`) to its flag. */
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
 * These keys restrict who may connect, and have no flag. A member that ignored them would let more clients in than etcd
 * does. The last two are names in etcd's source, and the only way to give etcd a revocation list in this file.
 */
const REFUSED_KEYS: ReadonlyMap<string, string> = new Map([
  ['client-transport-security.allowed-cn', 'use users and roles, or allowed-hostname'],
  ['clienttlsinfo', 'use client-transport-security, and client-crl-file at the top level'],
  ['peertlsinfo', 'use peer-transport-security, and peer-crl-file at the top level'],
]);

/** Matches the keys that configure certificate checks of clients and peers. */
const SECURITY_KEY = /(?:transport-security|client-cert-auth|trusted-ca-file|allowed-cn|allowed-hostname|crl-file)$/;

const NANOSECONDS_PER_MS = 1e6;
/** All of etcd's key and section names. */
const KEY_NAMES: ReadonlySet<string> = new Set(
  [...SECTION_FLAGS.keys(), ...REFUSED_KEYS.keys(), ...flagsByName.keys()].flatMap((key) => key.split('.')),
);

interface ParseState {
  /** The file's name as messages show it. */
  readonly file: string;
  readonly values: Map<string, string>;
  readonly locations: Map<string, string>;
  readonly errors: string[];
  readonly warnings: string[];
}

/** Reads the file. As in etcd, it replaces the `given` flags and variables. */
export function readConfigFile(
  path: string,
  given: FlagValues,
  files: SettingsFiles = new SettingsFiles(),
): Exclude<Arguments, { kind: 'help' }> {
  const file = printable(path);
  const text = readText(path, files);
  if (typeof text !== 'string') {
    return { kind: 'wrong', errors: [`--config-file ${file} cannot be read: ${text.problem}`] };
  }

  const content = parseYaml(text);
  if (typeof content === 'string') return { kind: 'wrong', errors: [`--config-file ${file} ${content}`] };

  const state: ParseState = { file, values: new Map(), locations: new Map(), errors: [], warnings: [] };
  readSection(content.entries, '', state);
  const { values, locations, errors, warnings } = state;

  if (content.restLine !== undefined) {
    warnings.push(
      `${file} line ${content.restLine}: the rest of the file is ignored: etcd reads only the first document`,
    );
  }
  warnings.push(...commentedKeys(text, state));

  // Only the command line requires this flag beside --listen-client-urls.
  if (!values.has('advertise-client-urls')) values.set('advertise-client-urls', '');
  const unused = [...given.keys()].filter((name) => name !== 'config-file').map((name) => `--${name}`);
  if (unused.length > 0) {
    warnings.push(`--config-file replaces all other flags and ETCD_* variables: ${unused.join(', ')}`);
  }

  return errors.length > 0 ? { kind: 'wrong', errors } : { kind: 'values', values, locations, warnings };
}

function readText(path: string, files: SettingsFiles): string | { readonly problem: string } {
  try {
    return files.read(path) ?? { problem: 'ENOENT: no such file or directory' };
  } catch (error) {
    return { problem: (error as Error).message };
  }
}

/**
 * Warns if a missing line break has made a TLS key part of a comment. A comment that begins with the key is taken as
 * deliberate.
 */
function* commentedKeys(text: string, { file, values }: ParseState): Generator<string> {
  const unset = TLS_KEYS.filter((key) => !values.has(key) || !values.has(`peer-${key}`));
  for (const [at, line] of text.split(/\r\n?|\n/).entries()) {
    const comment = /(?:^|\s)#.*/.exec(line.replace(/^[\s#]*#\s*[\w-]+:/, '#'))?.[0] ?? '';
    const key = unset.find((one) => new RegExp(`[^-]${one}: `).test(comment));
    if (key !== undefined) yield `${file} line ${at + 1}: ${key} is part of a comment, and is not set there`;
  }
}

/** etcd takes the last of two equal keys. It then sorts the keys, and matches them without regard to case. */
function readSection(entries: readonly YamlSetting[], prefix: string, state: ParseState): void {
  const byName = new Map(entries.map((entry) => [entry.name, entry]));
  for (const { name, line } of entries) {
    const last = byName.get(name)?.line;
    if (last !== line) state.warnings.push(`${state.file} line ${line} is ignored: line ${last} has the same key`);
  }
  for (const entry of [...byName.values()].toSorted((a, b) => (a.name < b.name ? -1 : 1))) {
    const key = `${prefix}${entry.name.toLowerCase()}`;
    if (isSection(key) && entry.section !== undefined) readSection(entry.section(), `${key}.`, state);
    else readEntry(key, entry, state);
  }
}

function readEntry(key: string, { name, line, items }: YamlSetting, state: ParseState): void {
  const { file, values, locations, errors, warnings } = state;
  const isKnown = key.split('.').every((word) => KEY_NAMES.has(word));
  const location = `${file} line ${line}: ${isKnown ? key : 'the key'}`;
  const flag = flagOf(key);

  const visible = name.replace(/[^!-~]/g, '').toLowerCase();
  if (visible !== name.toLowerCase() && KEY_NAMES.has(visible)) {
    errors.push(`${file} line ${line}: ${visible} has an invisible character, such as a no-break space: remove it`);
    return;
  }

  // Inside braces, `key:value` or `key=value` is an unknown key that has no value.
  const isJoined = /[:=\s]/.test(name) || key.includes('-transport-security.');
  if (items?.length === 0 && flag === undefined && !REFUSED_KEYS.has(key) && isJoined) {
    errors.push(`${location} is unknown and has no value: put a colon and a space between a key and its value`);
  } else if (
    items?.every(({ source }) => /^['"]*$/.test(source)) === true &&
    SECURITY_KEY.test(key) &&
    !REFUSED_KEYS.has(key)
  ) {
    warnings.push(`${location} is empty, and counts as not set`);
  }
  if (items?.length === 0) return;

  const swallowed = items?.flatMap(({ source }) => findKeyNames(source))[0];
  if (REFUSED_KEYS.has(key)) errors.push(`${location} is refused: ${REFUSED_KEYS.get(key)}`);
  else if (isSection(key)) errors.push(`${location} must be a section, with its keys indented below it`);
  else if (swallowed !== undefined) {
    errors.push(`${location} has the key ${swallowed} in its value: a newline, quote or space is probably missing`);
  } else if (flag === undefined) warnings.push(`${location} is ignored: ${whyUnknown(key)}`);
  else {
    const read = toFlagValue(flag, items);
    if (typeof read !== 'string') errors.push(`${location} ${read.problem}`);
    else {
      values.set(flag.name, read);
      locations.set(flag.name, location);
    }
  }
}

/**
 * Finds etcd key names inside a value, which suggest a missing line break. A colon without a space counts only after a
 * key with a dash, because `proxy:2379` may be a host.
 */
function findKeyNames(text: string): readonly string[] {
  const spaced = ` ${text.toLowerCase().replace(/\s/g, ' ')} `;
  return [...KEY_NAMES].filter(
    (key) => spaced.includes(`${key}: `) || (key.includes('-') && spaced.includes(` ${key}:`)),
  );
}

function isSection(key: string): boolean {
  return [...SECTION_FLAGS.keys()].some((known) => known.startsWith(`${key}.`));
}

function flagOf(key: string): EtcdFlag | undefined {
  if (SECTION_KEYS.has(key) || key === 'config-file' || key === 'version') return undefined;
  return flagsByName.get(SECTION_FLAGS.get(key) ?? key);
}

function whyUnknown(key: string): string {
  const location = SECTION_KEYS.get(key);
  if (location !== undefined) return `etcd reads it only as ${location}`;
  const near = nearest(key, [...SECTION_FLAGS.keys(), ...flagsByName.keys()].filter(flagOf));
  return near === undefined ? 'etcd has no such key' : `etcd has no such key; did you mean ${near}?`;
}

/** Converts a YAML value to the flag's command-line text. */
function toFlagValue(flag: EtcdFlag, items: YamlSetting['items']): string | { readonly problem: string } {
  if (items === undefined) return { problem: 'has an invalid value; allowed: a scalar or a list of scalars' };
  const { kind } = flag;
  if (kind === 'text' || kind === 'urls') {
    // Refuse text that YAML changes when parsing it. Neither form is safe to use: the data of `data-dir: 3.10`
    // may be in 3.1.
    const isChanged = items.some(({ value, source }) => typeof value !== 'string' && String(value) !== source);
    if (isChanged) {
      return { problem: 'must be a string, but YAML parses it as a number or boolean: put quotes around it' };
    }
  } else if (items.some(isOctal)) return { problem: 'has a leading 0, which etcd parses as octal: remove the 0' };
  const text = items.map((item) => itemText(flag, item)).join(',');
  const allowed = kind === 'duration' ? `nanoseconds or ${ALLOWED_VALUES.duration}` : ALLOWED_VALUES[kind];
  return validateFlagValue(flag, text) === undefined ? text : { problem: `has an invalid value; allowed: ${allowed}` };
}

/** Whether YAML 1.1, which etcd uses, would read this number as octal and get a different value. */
function isOctal({ value, source }: YamlScalar): boolean {
  return (typeof value === 'bigint' || source.includes('_')) && /^[+-]?0+[1-7][0-7]+$/.test(source.replaceAll('_', ''));
}

/**
 * Normalizes one value. etcd reads YAML 1.1, which also accepts yes/no/on/off as booleans, and underscores in numbers.
 */
function itemText({ kind }: EtcdFlag, { value }: YamlScalar): string {
  const text = String(value);
  if (kind === 'text' || kind === 'urls') return text;
  if (kind === 'boolean') return text.replace(/^(?:y|yes|on)$/i, 'true').replace(/^(?:n|no|off)$/i, 'false');
  const isGrouped = /^[+-]?\d+_[\d_]*$/.test(text);
  const number = isGrouped ? text.replaceAll('_', '') : text;
  if (kind !== 'duration' || (typeof value === 'string' && !isGrouped)) return number;
  return `${(Number(number) / NANOSECONDS_PER_MS).toFixed(6)}ms`;
}
