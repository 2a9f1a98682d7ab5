/**
 * Builds the configuration and reports all errors together: takes each setting from its source (sources.ts) or its
 * default, derives the settings that follow from others, and runs the checks.
 */

import { isLoopback } from '@quorate/common/loopback';
import { formatAddress, isUnspecified, parseAddress } from './address.js';
import { checkBackupRelations } from './backup-settings.js';
import { bucketErrors } from './bucket-relations.js';
import { withoutInjected } from './injected-variables.js';
import { isUnexpanded } from './placeholders.js';
import { type Problems, type RawValue, valueOf } from './raw-value.js';
import { checkRelations } from './relations.js';
import { checkIgnoredMemberLists, missingSettings } from './required.js';
import { secondNameErrors } from './second-names.js';
import { type Config, runsAlone, type Setting, type SettingKey, settingKeys, settings } from './settings.js';
import {
  awsVariablesIn,
  type ConfigSources,
  type Files,
  find,
  findIn,
  findValue,
  readEnvFile,
  readFiles,
  withoutUnusedDefaults,
} from './sources.js';
import { strayBootstrapErrors, strayDirectoryErrors } from './stray-variables.js';
import { reportUnknown } from './unknown-variables.js';
import { variablesOf } from './variables.js';

/** One line of --print-config. */
export interface ConfigEntry {
  readonly key: SettingKey;
  readonly name: string;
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

export function parseConfig(all: ConfigSources): ConfigResult {
  const sources = { ...all, env: withoutInjected(all.env) };
  const errors: string[] = [];
  const warnings: string[] = [];
  const file = readFiles(sources, { errors, warnings });
  const given = (key: SettingKey): RawValue | undefined => find(settings[key].name, sources.flags[key], sources, file);
  const applied = withoutUnusedDefaults(sources, file);
  const isFileWhole = errors.length === 0;

  reportUnknown(sources.env, { errors, warnings });
  errors.push(...secondNameErrors(sources, file));

  const values: Partial<Record<SettingKey, unknown>> = {};
  const entries: ConfigEntry[] = [];
  const unexpanded: string[] = [];
  for (const key of settingKeys) {
    const setting = settings[key] as Setting<unknown>;
    const found = findValue(key, setting, applied, file, { errors, warnings });
    if (setting.secret && found && isUnexpanded(setting.name, found, { errors, warnings })) {
      unexpanded.push(setting.name);
    }

    const isTerminalLog = key === 'logFormat' && found === undefined && sources.isTerminal === true;
    const unset = isTerminalLog ? 'text' : setting.default;
    const value = found === undefined ? unset : valueOf(setting, found, errors);
    if (found !== undefined && value === undefined) continue;

    values[key] = value;
    entries.push({
      key,
      name: setting.name,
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
  errors.push(
    ...bucketErrors(derived, (key) => find(settings[key].name, sources.flags[key], applied, file)),
    ...strayBootstrapErrors(derived, given),
    ...strayDirectoryErrors(derived, sources.env, given, sources.memberIn),
  );
  if (runsAlone(derived as Config) && sources.memberIn?.(derived.raftStoreDir ?? '') === undefined) {
    const written = [...file.values].map(([name, { text }]) => [name, text] as const);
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
 * Parses only the settings in `keys`, for a command that reads a member's settings but runs no member. None of them is
 * required.
 */
export function parseSettings(
  sources: ConfigSources,
  keys: readonly SettingKey[],
): Problems & { readonly config: Partial<Config> } {
  const problems: Problems = { errors: [], warnings: [] };
  const file = readFiles(sources, problems);
  problems.errors.push(...secondNameErrors(sources, file, keys));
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
): Config {
  const given = Object.entries(env).flatMap(([name, text]) => (text ? [[name, { text }] as const] : []));
  const keys = settingKeys.filter((key) => settings[key].etcd === undefined);
  const variables = { path: 'environment', values: new Map(given) };
  const config = valuesOf(keys, { flags: {}, env: {}, readFile }, variables, problems);
  checkBackupRelations({ ...config, bucket: undefined }, problems.errors, problems.warnings);

  // The settings that etcd has a flag for start with their defaults.
  const unset = settingKeys.filter((key) => config[key] === undefined);
  return { ...config, ...Object.fromEntries(unset.map((key) => [key, settings[key].default])) } as Config;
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
    return [key, found === undefined ? setting.default : valueOf(setting, found, problems.errors)];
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
      if (setting.live) values[key] = valueOf(setting, found, errors);
      else warnings.push(`${file.path}: ${found.variable} is ignored: it needs \`quorate serve\``);
    }
  }

  if (errors.length > 0) return { ok: false, errors, warnings };
  return { ok: true, config: { ...config, ...values } as Config, entries: [], warnings };
}

/** Derives the settings that follow from others, such as the advertised addresses from the listen addresses. */
function derive(
  values: Partial<Record<keyof Config, unknown>>,
  entries: ConfigEntry[],
  errors: string[],
  warnings: string[],
): Partial<Config> {
  const config = values as Partial<Config>;
  const fill = (
    key: 'advertiseAddress' | 'raftAdvertiseAddress' | 'raftNodeId',
    value: string,
    origin: string,
  ): void => {
    values[key] = value;
    const index = entries.findIndex((entry) => entry.key === key);
    const entry = entries[index];
    if (entry !== undefined) entries[index] = { ...entry, value: value === '' ? undefined : value, origin };
  };

  if (config.bucket !== undefined && config.raftNodeId === undefined) fill('raftNodeId', 'default', 'default');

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
