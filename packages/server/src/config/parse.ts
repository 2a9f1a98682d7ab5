/**
 * Parses the settings and reports all errors together. Precedence, highest first: flags, QUORATE_SETTINGS_FILE,
 * environment variables, env file, defaults. File access is injected, so tests need no real files.
 *
 * A message names the setting and its source, but never the text, because a mistake can put a secret into any setting.
 * Only readValue() sees a text before it is known to be valid, and it returns fixed messages.
 */

import { messageOf } from '@quorate/api/common';
import { formatAddress, isLoopback, isUnspecified, parseAddress } from './address.js';
import { type AwsVariables, checkBackupRelations } from './backup-settings.js';
import { type EnvValue, parseEnvFile } from './env-file.js';
import {
  ANGLE_PLACEHOLDER,
  interpretVariable,
  PLACEHOLDER,
  startsWithHashWord,
  stripBomAndLineEnd,
  unexpandedMessage,
  VARIABLE_REFERENCE,
} from './readings.js';
import { checkRelations } from './relations.js';
import { checkIgnoredMemberLists, missingSettings } from './required.js';
import {
  type Config,
  runsAlone,
  type Setting,
  type SettingKey,
  settingKeys,
  settings,
  withDefaults,
} from './settings.js';
import { isStrayBootstrap, strayDirectoryErrors } from './stray-variables.js';
import { decodeSecret } from './text-file.js';
import {
  embeddedAssignmentMessage,
  findAssignedName,
  IMAGE_DEFAULTS,
  intendedSecuritySetting,
  lettersOf,
  misspeltAs,
  SECURITY_VARIABLES,
  secretMissingEquals,
  unknownVariableMessage,
  VARIABLE_ALIASES,
  VARIABLES,
  variablesOf,
} from './variables.js';

/** Default env file, used if it exists and --env-file is not given. */
export const DEFAULT_ENV_FILE = '.env';

export interface ConfigSources {
  /** Raw flag values, keyed by setting. */
  readonly flags: Readonly<Partial<Record<SettingKey, string>>>;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Value of --env-file. Defaults to DEFAULT_ENV_FILE if that file exists. */
  readonly envFile?: string | undefined;
  /** Returns the file's text, or undefined if there is no such file. Throws if the file cannot be read. */
  readonly readFile: (path: string) => string | undefined;
  /**
   * Returns the member name stored in a data directory, or undefined if there is none. By default, every directory
   * counts as empty.
   */
  readonly memberIn?: (dir: string) => string | undefined;
  /** Whether logs go to a terminal. If so, the default log format is text. */
  readonly isTerminal?: boolean;
}

/** One line of --print-config. */
export interface ConfigEntry {
  readonly key: SettingKey;
  readonly name: string;
  /** The variable as the user spelt it, or else `name`. @internal */
  readonly variable?: string;
  /** The value as text, or undefined if it is not set. */
  readonly value: string | undefined;
  /**
   * Where the value came from: `flag --x`, `environment`, `default`, or the env file's path. A derived value names its
   * source setting.
   */
  readonly origin: string;
  readonly secret: boolean;
}

export type ConfigResult =
  | {
      readonly ok: true;
      readonly config: Config;
      readonly entries: readonly ConfigEntry[];
      readonly warnings: readonly string[];
    }
  | { readonly ok: false; readonly errors: readonly string[]; readonly warnings: readonly string[] };

interface RawValue {
  /** Possible interpretations of the raw value (see readings.ts). Never empty. */
  readonly readings: readonly string[];
  readonly origin: string;
  /** The variable that holds the value, unless a flag or a secret's own file does. */
  readonly variable?: string;
  /** Line number, if the value comes from a file. */
  readonly line?: number | undefined;
  /** Whether the value is the content of a secret's own file. */
  readonly isWholeFile?: boolean;
}

const FLAGS: ReadonlyMap<string, string> = new Map(Object.values(settings).map(({ name, flag }) => [name, flag]));
const UNEXPANDED_MESSAGE = 'the value is an unexpanded variable reference: specify the secret itself';

export function parseConfig(sources: ConfigSources): ConfigResult {
  const errors: string[] = [];
  const warnings: string[] = [];
  const file = readFiles(sources, { errors, warnings });
  const given = (key: SettingKey): RawValue | undefined => find(settings[key].name, sources.flags[key], sources, file);
  const applied = withoutUnusedPeerDefault(sources, file);
  const isFileWhole = errors.length === 0;
  reportUnknown(namesIn(sources.env, /^(?:QUORATE|SERVICE_RAFT)_/).filter(isSetByUser), { errors, warnings });
  reportMistypedSecuritySettings(sources, file, { errors, warnings });
  const values: Partial<Record<SettingKey, unknown>> = {};
  const entries: ConfigEntry[] = [];
  const unexpanded: string[] = [];
  for (const key of settingKeys) {
    const setting = settings[key] as Setting<unknown>;
    const raw = findValue(key, setting, applied, file, { errors, warnings });
    const found = isStrayBootstrap(raw, given, warnings) ? undefined : raw;
    if (setting.secret && found && isUnexpanded(setting.name, found, { errors, warnings })) {
      unexpanded.push(setting.name);
    }
    const used = found && interpretationMatchingDisk(key, found, values, sources);
    const isTerminalLog = key === 'logFormat' && found === undefined && sources.isTerminal === true;
    const unset = isTerminalLog ? 'text' : setting.default;
    const value = found === undefined ? unset : (used ?? valueOf(setting, found, errors, warnings));
    if (found !== undefined && value === undefined) continue;
    values[key] = value;
    entries.push({
      key,
      name: setting.name,
      variable: found?.variable ?? setting.name,
      value: value === undefined ? undefined : setting.kind.format(value),
      origin: found?.origin ?? (isTerminalLog ? 'default in a terminal' : 'default'),
      secret: setting.secret,
    });
  }
  // Report missing settings only if the env file had no errors, because a setting that seems missing may be on a
  // malformed line.
  if (isFileWhole) errors.push(...missingSettings(values));
  const derived = derive(values, entries, errors, warnings);
  checkRelations(derived, errors, warnings);
  errors.push(...strayDirectoryErrors(derived, sources.env, given, sources.memberIn));
  if (runsAlone(derived as Config) && sources.memberIn?.(derived.raftStoreDir ?? '') === undefined) {
    const written = [...file.values].map(([name, { readings }]) => [name, readings.at(-1)] as const);
    checkIgnoredMemberLists([...Object.entries(sources.env), ...written], derived, errors, warnings);
  }
  if (errors.length > 0) return { ok: false, errors, warnings };
  return {
    ok: true,
    config: { ...(derived as Config), ...awsVariablesIn(file), ...(unexpanded.length > 0 && { unexpanded }) },
    entries,
    warnings,
  };
}

/**
 * Drops the Docker image's default peer address unless another setting asks for a cluster, so that a member can run
 * alone in the image too.
 */
function withoutUnusedPeerDefault(sources: ConfigSources, file: Files): ConfigSources {
  const { variable } = settings.raftAddress;
  const isDefault = (name: string): boolean => sources.env[name] === IMAGE_DEFAULTS[name];
  // A user may type the same peer address outside the image, so a second default must confirm the image.
  if (!isDefault(variable) || ![settings.raftStoreDir.variable, 'QUORATE_ENDPOINTS'].some(isDefault)) return sources;
  const without = { ...sources, env: { ...sources.env, [variable]: undefined } };
  const keys = ['raftAddress', 'raftAdvertiseAddress', 'raftJoinAddresses', 'raftLeader', 'expect'] as const;
  return keys.some((key) => find(settings[key].name, sources.flags[key], without, file)) ? sources : without;
}

/** Reports a secret that looks like a placeholder, and returns whether it must be refused as a new secret. */
function isUnexpanded(name: string, found: RawValue, { errors, warnings }: Problems): boolean {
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

/**
 * Parses only the settings in `keys`, for a command that reads a member's settings but runs no member. None of them is
 * required.
 */
export function parseSettings(
  sources: ConfigSources,
  keys: readonly SettingKey[],
): Problems & { readonly config: Partial<Config> } {
  const problems: Problems = { errors: [], warnings: [] };
  const file = readFiles(sources, problems);
  // Always validate `settingsFile`, so that an invalid path is an error instead of being ignored.
  const config = valuesOf([...new Set(['settingsFile', ...keys] as const)], sources, file, problems);
  return { ...problems, config: { ...config, ...awsVariablesIn(file) } };
}

/**
 * Parses the variables that `quorate-etcd` reads. Like etcd's own, they are taken as written, and an empty one is not
 * set.
 */
export function parseEtcdSettings(
  { env, readFile }: Pick<ConfigSources, 'env' | 'readFile'>,
  problems: Problems,
): Required<Config> {
  const given = Object.entries(env).flatMap(([name, text]) => (text ? [[name, { readings: [text] }] as const] : []));
  const keys = settingKeys.filter((key) => settings[key].etcd === undefined);
  const variables = { path: 'environment', values: new Map(given) };
  const config = valuesOf(keys, { flags: {}, env: {}, readFile }, variables, problems);
  checkBackupRelations(config, problems.errors, problems.warnings);
  return withDefaults(config as Config);
}

function valuesOf(
  keys: readonly SettingKey[],
  sources: ConfigSources,
  file: Files,
  problems: Problems,
): Partial<Config> {
  const values = keys.map((key) => {
    const setting = settings[key] as Setting<unknown>;
    const found = findValue(key, setting, sources, file, problems);
    return [key, found === undefined ? setting.default : valueOf(setting, found, problems.errors, problems.warnings)];
  });
  return Object.fromEntries(values) as Partial<Config>;
}

/**
 * Returns `config` with the values of its settings file, for a server that has etcd's flags instead of settings. Only
 * the settings that can change while a server runs are taken.
 */
export function withSettingsFile(config: Config, readFile: ConfigSources['readFile']): ConfigResult {
  const errors: string[] = [];
  const warnings: string[] = [];
  if (config.settingsFile === undefined) return { ok: true, config, entries: [], warnings };
  const file = readEnvFile({ readFile, envFile: config.settingsFile }, settings.settingsFile.name, {
    errors,
    warnings,
  });
  const values: Partial<Record<SettingKey, unknown>> = {};
  for (const key of settingKeys) {
    const setting = settings[key] as Setting<unknown>;
    for (const name of variablesOf(setting)) {
      const found = findIn(file, name);
      if (found === undefined) continue;
      if (setting.live) values[key] = valueOf(setting, found, errors, warnings);
      else warnings.push(`${file.path}: ${found.variable} is ignored: it needs \`quorate serve\``);
    }
  }
  if (errors.length > 0) return { ok: false, errors, warnings };
  return { ok: true, config: { ...config, ...values } as Config, entries: [], warnings };
}

interface LoadedEnvFile {
  readonly path: string;
  readonly values: ReadonlyMap<string, Partial<EnvValue> & Pick<EnvValue, 'readings'>>;
}

/** The env file, and the settings file if there is one. */
interface Files extends LoadedEnvFile {
  readonly overriding?: LoadedEnvFile;
}

function awsVariablesIn({ values, overriding }: Files): AwsVariables {
  const found = [...values, ...(overriding?.values ?? [])].filter(([name]) => name.startsWith('AWS_'));
  if (found.length === 0) return {};
  return { awsVariables: Object.fromEntries(found.map(([name, { readings }]) => [name, readings.at(-1) ?? ''])) };
}

function readFiles(sources: ConfigSources, problems: Problems): Files {
  const file = readEnvFile(sources, '--env-file', problems);
  // Overriding a default of the Docker image is normal, and gets no warning.
  const typed = (name: string): string | undefined =>
    sources.env[name] === IMAGE_DEFAULTS[name] ? undefined : sources.env[name];
  problems.warnings.push(...aliasConflictWarnings('environment', typed));
  const joined = mergedVariableErrors(sources.env);
  problems.errors.push(...joined);
  // Stop here: the settings file's path may have swallowed a secret's assignment, and an error about the file would
  // print it.
  if (joined.length > 0) return file;
  const { name } = settings.settingsFile;
  const found = find(name, sources.flags.settingsFile, sources, file);
  const envFile = found && readValue(settings.settingsFile, found).value;
  if (envFile === undefined) return file;
  const { path, values } = readEnvFile({ ...sources, envFile }, name, problems);
  if (values.has(name)) problems.warnings.push(`${path}: ${name} is ignored: a settings file cannot name another one`);
  return { ...file, overriding: { path, values: new Map([...values].filter(([variable]) => variable !== name)) } };
}

/**
 * Returns an error for each of the variables `names` whose value holds another one. Docker and systemd pass on a line
 * with two settings as one variable.
 */
export function mergedVariableErrors(
  env: ConfigSources['env'],
  names: readonly string[] = VARIABLES,
): readonly string[] {
  return names.flatMap((name) => {
    const swallowed = findAssignedName(interpretVariable(env[name] ?? '').at(-1) ?? '', names);
    return swallowed === undefined ? [] : [`${name} (environment): the value ${embeddedAssignmentMessage(swallowed)}`];
  });
}

/** `label` names the file's flag or setting in errors. */
function readEnvFile(
  sources: Pick<ConfigSources, 'envFile' | 'readFile'>,
  label: string,
  { errors, warnings }: Problems,
): LoadedEnvFile {
  const path = sources.envFile ?? DEFAULT_ENV_FILE;
  let content: string | undefined;
  try {
    content = sources.readFile(path);
  } catch (error) {
    errors.push(`${label} ${path}: cannot be read: ${messageOf(error)}`);
  }
  if (content === undefined) {
    if (sources.envFile !== undefined && errors.length === 0) errors.push(`${label} ${path}: no such file`);
    return { path, values: new Map() };
  }
  const { values: written, errors: wrongLines, warnings: oddLines } = parseEnvFile(content);
  // Warn of an empty file, which a failed `command > file` leaves. A file with only comments is fine: the Helm chart
  // ships one.
  if (content.trim() === '' && sources.envFile !== undefined && path !== '/dev/null') {
    warnings.push(`${label} ${path} holds no setting, so it turns on neither users nor TLS`);
  }
  for (const problem of wrongLines) errors.push(`${path} ${problem}`);
  for (const problem of oddLines) warnings.push(`${path} ${problem}`);
  const values = new Map(Object.entries(written));
  // Also accept lower-case variable names. Only Quorate reads this env file, so such a name cannot be meant for another
  // program.
  for (const [name, value] of Object.entries(written)) {
    const capital = name.toUpperCase();
    if (!values.has(capital)) values.set(capital, value);
  }
  warnings.push(...aliasConflictWarnings(path, (name) => values.get(name)?.readings.at(-1)));
  return { path, values };
}

/** Returns a warning for each setting whose two variables differ within one source. */
function aliasConflictWarnings(location: string, textOf: (name: string) => string | undefined): readonly string[] {
  return [...VARIABLE_ALIASES]
    .filter(([older, plain]) => textOf(plain) && textOf(older) !== undefined && textOf(older) !== textOf(plain))
    .map(
      ([older, plain]) => `${location}: ${older} overrides ${plain}: they are one setting, so set only one of the two`,
    );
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

/** Reports unknown environment variables. They have no line number, so the warning must show the name. */
function reportUnknown(names: readonly string[], { errors, warnings }: Problems): void {
  for (const name of names.filter((one) => !VARIABLES.includes(one))) {
    const glued = secretMissingEquals(name);
    if (glued !== undefined) errors.push(`environment: missing = after ${glued}`);
    else warnings.push(`environment: ${/^\w*/.exec(name)?.[0]} ${unknownVariableMessage(name)}`);
  }
}

function misspelledMessage(name: string): string {
  return `${name} is not set, but a similarly named variable is: correct the spelling, or remove the variable`;
}

/** Reports a security setting that is not set, although another program's variable or a misspelt name holds it. */
function reportMistypedSecuritySettings(sources: ConfigSources, file: Files, { errors, warnings }: Problems): void {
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
        `environment: ${meant} is not set, but a variable that differs only in case or punctuation is: correct its name`,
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

interface Problems {
  readonly errors: string[];
  readonly warnings: string[];
}

/**
 * Whether a variable is taken as written. A secret is never a comment. Quotes belong to a password, but not to the join
 * token, which must mean the same to a member that reads it from an env file.
 */
function isVerbatim(key: SettingKey, { secret, kind }: Setting<unknown>, text: string): boolean {
  return secret && ((key === 'rootPassword' && kind.parse(text) !== undefined) || startsWithHashWord(text.trimStart()));
}

/**
 * Reports a security setting that is written but has no value, because the member would then lack the protection that
 * its operator expects.
 */
function reportEmpty(
  setting: Setting<unknown>,
  sources: ConfigSources,
  file: Files,
  { errors, warnings }: Problems,
): void {
  const empty = variablesOf(setting).find(
    (name) => sources.env[name] !== undefined || (file.overriding?.values.has(name) ?? false) || file.values.has(name),
  );
  if (empty === undefined) return;
  const { isCommentedOut = false } = file.overriding?.values.get(empty) ?? file.values.get(empty) ?? {};
  if (!setting.secret || (setting.mayBeEmpty && !isCommentedOut)) {
    warnings.push(`${empty} is empty, and counts as not set`);
  } else errors.push(`${empty} is empty: remove it, or put quotes around a value that begins with #`);
}

/** Finds a setting's value, and reads a secret from its file. If that fails, adds an error and returns undefined. */
function findValue(
  key: SettingKey,
  setting: Setting<unknown>,
  sources: ConfigSources,
  file: Files,
  problems: Problems,
): RawValue | undefined {
  const [name = '', fileVariable] = variablesOf(setting);
  const given = find(name, sources.flags[key], sources, file, (text) => isVerbatim(key, setting, text));
  const older = given?.origin === 'environment' && given.variable !== name ? findIn(file, name) : undefined;
  if (given !== undefined && older?.variable === name && older.readings.at(-1) !== given.readings.at(-1)) {
    // A script may export a QUORATE_DATA_DIR of its own, which releases up to 0.10.0 ignored. The env file's older
    // variable then wins, so that its member keeps its own directory.
    const isMeant = given.readings[0] === IMAGE_DEFAULTS[setting.variable];
    const [used, unused] = isMeant ? [given, older] : [older, given];
    problems.warnings.push(
      `${used.variable} (${locationOf(used)}) overrides ${unused.variable} (${locationOf(unused)})`,
    );
    return used;
  }
  const named = fileVariable === undefined ? undefined : find(fileVariable, undefined, sources, file);
  const isSecuritySetting = setting.secret || SECURITY_VARIABLES.includes(name);
  if (isSecuritySetting && given === undefined && named === undefined) reportEmpty(setting, sources, file, problems);
  if (named === undefined) return given;
  const path = named.readings.at(-1) ?? '';
  try {
    if (given !== undefined) throw new Error(`${name} is also set (${locationOf(given)}); set only one of the two`);
    const content = sources.readFile(path);
    if (content === undefined) throw new Error('no such file');
    return { readings: [decodeSecret(Buffer.from(content))], origin: `${fileVariable} ${path}`, isWholeFile: true };
  } catch (error) {
    problems.errors.push(`${fileVariable} (${locationOf(named)}): ${messageOf(error)}`);
    return undefined;
  }
}

/**
 * An empty value counts as not set: `QUORATE_JOIN=` in an env file means "no address". In the settings file, it
 * restores the default.
 */
function find(
  name: string,
  flag: string | undefined,
  sources: ConfigSources,
  file: Files,
  isAsWritten: (text: string) => boolean = () => false,
): RawValue | undefined {
  if (flag !== undefined) return { readings: [flag], origin: `flag --${FLAGS.get(name)}` };
  const plain = VARIABLE_ALIASES.get(name) ?? name;
  if (file.overriding?.values.has(name) || file.overriding?.values.has(plain)) return findIn(file.overriding, name);
  // The older variable wins even if it is empty, because `docker run -e SERVICE_RAFT_STORE_DIR=` clears the image's
  // default.
  const variable = sources.env[name] === undefined ? plain : name;
  const text = sources.env[variable] ?? '';
  const line = stripBomAndLineEnd(text);
  const readings = isAsWritten(line) ? [line] : interpretVariable(text);
  if (readings.at(-1) !== '') return { readings, variable, origin: 'environment' };
  return findIn(file, name);
}

function findIn(file: LoadedEnvFile, name: string): RawValue | undefined {
  const variable = file.values.has(name) ? name : (VARIABLE_ALIASES.get(name) ?? name);
  const value = file.values.get(variable);
  return value === undefined || value.readings.at(-1) === ''
    ? undefined
    : { readings: value.readings, variable, origin: file.path, line: value.line };
}

/**
 * Resolves an ambiguous value for the data directory or the member name (see readings.ts). Picks the interpretation
 * that matches the data on disk, because a wrong guess would start a new, empty member. Returns undefined for all other
 * settings.
 */
function interpretationMatchingDisk(
  key: SettingKey,
  { readings }: RawValue,
  { raftStoreDir: dir }: Partial<Record<SettingKey, unknown>>,
  { memberIn = () => undefined }: ConfigSources,
): string | undefined {
  if (key === 'raftStoreDir') return readings.find((reading) => memberIn(reading) !== undefined);
  if (key !== 'raftNodeId' || typeof dir !== 'string') return undefined;
  const name = memberIn(dir);
  return readings.find((reading) => reading === name);
}

function locationOf({ origin, line }: RawValue): string {
  return line === undefined ? origin : `${origin} line ${line}`;
}

/** Parses a setting. If the value is invalid or ambiguous, adds to `errors` and returns undefined. */
function valueOf(setting: Setting<unknown>, found: RawValue, errors: string[], warnings: string[]): unknown {
  const { value, problem } = readValue(setting, found);
  if (problem !== undefined) {
    (value === undefined ? errors : warnings).push(
      `${found.variable ?? setting.variable} (${locationOf(found)})${PROBLEMS[problem](setting)}`,
    );
  }
  return value;
}

/** The ends of the messages about a value. They are given the setting's description and not its text. */
const PROBLEMS = {
  invalid: ({ kind }) => `: invalid value; allowed: ${kind.allowed}`,
  wrapped: () => ' is ambiguous: remove the quotes, comments and spaces around the value',
  commented: () => ' is ambiguous: quote the value if # is part of it, or put a space before # if it starts a comment',
  unwrapped: () => ': quotes, comments and spaces around the value do not belong to it, and are left out',
} satisfies Record<string, (setting: Setting<unknown>) => string>;

/** Parses a value. A `problem` is a warning if a `value` is returned too, and otherwise an error. */
function readValue<T>(
  { kind }: Setting<T>,
  { readings, origin, line }: RawValue,
): { readonly value?: T | undefined; readonly problem?: keyof typeof PROBLEMS } {
  const allowed = readings.filter((reading) => kind.parse(reading) !== undefined);
  const [text] = allowed;
  if (text === undefined) return { problem: 'invalid' };
  if (allowed.length > 1) return { problem: line === undefined ? 'wrapped' : 'commented' };
  return { value: kind.parse(text), ...(origin === 'environment' && text !== readings[0] && { problem: 'unwrapped' }) };
}

/** Derives the settings that follow from others, such as the advertised addresses from the listen addresses. */
function derive(
  values: Partial<Record<keyof Config, unknown>>,
  entries: ConfigEntry[],
  errors: string[],
  warnings: string[],
): Partial<Config> {
  const config = values as Partial<Config>;
  const fill = (key: 'advertiseAddress' | 'raftAdvertiseAddress', value: string, origin: string): void => {
    values[key] = value;
    const index = entries.findIndex((entry) => entry.key === key);
    const entry = entries[index];
    if (entry !== undefined) entries[index] = { ...entry, value: value === '' ? undefined : value, origin };
  };
  const server = config.serverAddress === undefined ? undefined : parseAddress(config.serverAddress);
  if (server !== undefined && config.advertiseAddress === undefined && 'advertiseAddress' in values) {
    const peerHost = reachableHost(config, server.host);
    const advertised = isUnspecified(server) ? { host: peerHost ?? 'localhost', port: server.port } : server;
    fill('advertiseAddress', server.port === 0 ? '' : formatAddress(advertised), `from ${settings.serverAddress.name}`);
    if (advertised !== server && peerHost !== undefined) values.addressFromPeer = advertised;
    else if (advertised !== server) {
      warnings.push(
        `QUORATE_LISTEN ${config.serverAddress} means every interface, which clients cannot connect to; ` +
          `${formatAddress(advertised)} is advertised instead: set QUORATE_ADVERTISE if they are on other machines`,
      );
    }
  }
  const raft = config.raftAddress === undefined ? undefined : parseAddress(config.raftAddress);
  if (raft !== undefined && config.raftAdvertiseAddress === undefined && 'raftAdvertiseAddress' in values) {
    fill('raftAdvertiseAddress', formatAddress(raft), `from ${settings.raftAddress.name}`);
  }
  const certAuth = entries.find((entry) => entry.key === 'tlsClientCertAuth');
  if (config.rootCertificate === true && certAuth?.origin === 'default') {
    values.tlsClientCertAuth = true;
    entries[entries.indexOf(certAuth)] = { ...certAuth, value: 'true', origin: 'from QUORATE_ROOT_CERTIFICATE' };
  }
  const advertised = config.raftAdvertiseAddress === undefined ? undefined : parseAddress(config.raftAdvertiseAddress);
  if (advertised !== undefined && isUnspecified(advertised)) {
    errors.push(
      `QUORATE_PEER_LISTEN ${formatAddress(advertised)} is a wildcard address, ` +
        'which other members cannot connect to; set QUORATE_PEER_ADVERTISE to a host:port that they can reach',
    );
  }
  return config;
}

/**
 * Returns the host of the peer address, if other machines can reach a listener at `wildcard` by that host. 0.0.0.0
 * takes only IPv4.
 */
function reachableHost(config: Partial<Config>, wildcard: string): string | undefined {
  const { raftAddress = '', raftAdvertiseAddress: peerAddress = raftAddress, raftJoinAddresses: joined = [] } = config;
  // Members that join through loopback share a machine, so localhost reaches them all.
  if (joined.length > 0 && joined.every(isLoopback)) return undefined;
  const peer = parseAddress(peerAddress);
  if (peer === undefined || isUnspecified(peer) || isLoopback(peerAddress)) return undefined;
  return wildcard === '0.0.0.0' && peer.host.includes(':') ? undefined : peer.host;
}
