/**
 * Builds a server configuration from etcd's flags. Reports all errors together, and uses etcd's error messages where
 * they exist.
 */

import { HEARTBEATS_PER_ELECTION_MIN } from '@quorate/common/start-rules';
import { BCRYPT_COSTS } from '@quorate/io/passwords';
import type { OpenOptions } from '@quorate/member';
import { printable } from '@quorate/server/common';
import {
  boolean,
  type Config,
  ETCD_DEFAULTS,
  type EtcdOptions,
  formatDurationMs,
  type InitialClusterEntry,
  KEY_BYTES_CEILING,
  type LogLevel,
  parseAddress,
  parseDurationMs,
  parseEtcdSettings,
  parseInitialCluster,
  type Setting,
  settings,
  TXN_OPERATIONS_CEILING,
  type Url,
  VALUE_BYTES_CEILING,
} from '@quorate/server/config';
import type { FlagValues } from './arguments.js';
import { readChecks } from './check-flags.js';
import { etcdFlags } from './flags.js';
import { EtcdFlagReader, type FlagSources, type UrlMismatch } from './reader.js';
import { haveSamePorts } from './same-addresses.js';
import { readTls } from './tls-flags.js';

export type { UrlMismatch } from './reader.js';

export type EtcdCommandPlan =
  | {
      readonly ok: true;
      readonly config: Config;
      readonly etcdOptions: EtcdOptions;
      readonly warnings: readonly string[];
      /**
       * Set if two flags give different peer URLs for this member. The caller must then check by DNS that the URLs
       * point to the same addresses.
       */
      readonly urlMismatch: UrlMismatch | undefined;
    }
  | { readonly ok: false; readonly errors: readonly string[]; readonly warnings: readonly string[] };

type Environment = Readonly<Record<string, string | undefined>>;

const BYTES_PER_ENTRY = 1024;
const ELECTION_MAX_MS = 50_000;
const HEARTBEAT_MIN_MS = 10;
const HOUR_MS = 3_600_000;
const BASE_REQUEST_TIMEOUT_MS = 5_000;
/** The HTTP API at /key must fit etcd's keys and values, and etcd accepts any password. */
const ETCD_COMPATIBLE_LIMITS = {
  keyBytesMax: KEY_BYTES_CEILING,
  valueBytesMax: VALUE_BYTES_CEILING,
  keysMax: 1_000_000_000,
  passwordBytesMin: 0,
} as const;

const LOG_LEVELS: ReadonlyMap<string, LogLevel> = new Map([
  ['debug', 'debug'],
  ['info', 'info'],
  ['warn', 'warn'],
  ['warning', 'warn'],
  ['error', 'error'],
  ['dpanic', 'fatal'],
  ['panic', 'fatal'],
  ['fatal', 'fatal'],
]);

/**
 * Builds the server configuration from etcd's flags. Bootstrap and join flags are ignored if `hasData` finds existing
 * member data.
 */
export function planServer(
  values: FlagValues,
  hasData: (dir: string) => boolean,
  env: Environment = {},
  sources: FlagSources = {},
): EtcdCommandPlan {
  const reader = new EtcdFlagReader(values, sources);
  checkSupport(reader);
  refuseServeOnlyVariables(reader, env);

  const name = reader.text('name');
  const dir = reader.text('data-dir') === '' ? `${name}.etcd` : reader.text('data-dir');
  refuseStrayCharacters(reader, hasData(dir));
  const urls = readUrls(reader);
  const cluster = readCluster(reader, name, urls.advertisedPeers, hasData(dir));
  const times = readTimeouts(reader);
  const tls = readTls(reader, urls);
  const member = { clientUrls: urls.advertisedClients.map(({ text }) => text), cluster, ...readMember(reader) };
  const limits = readLimits(reader);

  // No origin is allowed by default. etcd's default of `*` would let any web page in a user's browser write to the
  // store.
  const origins = readSetting(reader, settings.origins, 'refuse') ?? [];
  // A wrong list of hosts only causes a warning, so that an upgrade stops no member that runs with one. The default
  // applies.
  const hosts = readSetting(reader, settings.hosts, 'warn');

  const { authToken, bcryptCost } = readAuthFlags(reader);
  const variables = parseEtcdSettings({ env, readFile: reader.files.read }, reader);
  const checks = readChecks(reader, variables);
  const logging = readLogging(reader);

  const { errors, warnings } = reader;
  const [client, ...moreClients] = addressesOf(urls.clients);
  const [peer, ...morePeers] = addressesOf(urls.peers);
  if (errors.length > 0 || client === undefined || peer === undefined) return { ok: false, errors, warnings };

  const config: Config = {
    ...variables,
    ...checks,
    ...times,
    ...ETCD_COMPATIBLE_LIMITS,
    // As in etcd, a threshold of 0 selects the default.
    slowRequestMs: reader.durationMs('warning-unary-request-duration') || variables.slowRequestMs,
    slowApplyMs: reader.durationMs('warning-apply-duration') || variables.slowApplyMs,
    serverAddress: client,
    advertiseAddress: advertisedClient(urls),
    raftStoreDir: dir,
    raftNodeId: name,
    raftAddress: peer,
    raftAdvertiseAddress: urls.advertisedPeers[0]?.address ?? peer,
    snapshotLogBytesMin: Math.min(
      Math.max(1, reader.number('snapshot-count')) * BYTES_PER_ENTRY,
      Number.MAX_SAFE_INTEGER,
    ),
    origins,
    hosts,
    authToken,
    authTokenTtlMs: 1000 * reader.number('auth-token-ttl'),
    ...logging,
  };

  const etcdOptions: EtcdOptions = {
    clientAddresses: moreClients,
    metricsAddresses: addressesOf(urls.metrics),
    peerAddresses: morePeers,
    tls,
    bcryptCost,
    settings: limits,
    member,
  };
  return { ok: true, config, etcdOptions, warnings, urlMismatch: reader.urlMismatch };
}

function readMember(reader: EtcdFlagReader): EtcdOptions['member'] {
  const member: EtcdOptions['member'] = {
    forceNewCluster: reader.boolean('force-new-cluster'),
    learnersMax: reader.number(reader.spellingOf('max-learners')),
    quotaBytes: reader.number('quota-backend-bytes'),
    ...readRetention(reader),
  };
  if (member.forceNewCluster === true) {
    reader.warnings.push(
      '--force-new-cluster: all other members are removed for good; remove the flag before the next start',
    );
  }
  return member;
}

function readLogging(reader: EtcdFlagReader): Pick<Config, 'logLevel' | 'logFormat'> {
  const level = LOG_LEVELS.get(reader.text('log-level').toLowerCase());
  if (level === undefined) {
    reader.refuseInvalid(
      'log-level',
      [...LOG_LEVELS.keys()].join(', '),
      `unrecognized log level ${JSON.stringify(reader.text('log-level'))}`,
    );
  }
  const format = reader.text('log-format');
  if (format !== 'json' && format !== 'console') {
    reader.refuseInvalid('log-format', 'json or console', `unknown log format ${JSON.stringify(format)}`);
  }
  return { logLevel: level ?? 'info', logFormat: format === 'json' ? 'json' : 'text' };
}

/** Deduplicates addresses, so that an address with both an http and an https URL gets one listener. */
function addressesOf(urls: readonly Url[]): readonly string[] {
  return [...new Set(urls.map(({ address }) => address))];
}

function readAuthFlags(reader: EtcdFlagReader): { readonly authToken: string; readonly bcryptCost: number } {
  const text = reader.text('auth-token');
  const { kind } = settings.authToken;
  if (kind.parse(text) === undefined) {
    reader.refuseInvalid('auth-token', kind.allowed, `invalid --auth-token: expected ${kind.allowed}`);
  }
  const { min, max } = BCRYPT_COSTS;
  const bcryptCost = Math.min(Math.max(min, reader.number('bcrypt-cost')), max);
  if (bcryptCost !== reader.number('bcrypt-cost')) {
    reader.warnings.push(`--bcrypt-cost is taken as ${bcryptCost}: allowed is ${min} to ${max}`);
  }
  return { authToken: text, bcryptCost };
}

/** Reads the etcd flag that corresponds to a Quorate setting, with that setting's parser. */
function readSetting<T>(
  reader: EtcdFlagReader,
  { etcd = '--', kind }: Setting<T>,
  ifWrong: 'refuse' | 'warn',
): T | undefined {
  const flag = etcd.slice(2);
  const text = reader.rawValue(flag);
  const value = text ? kind.parse(text) : undefined;
  if (text && value === undefined) reader[ifWrong](flag, `has an invalid value; allowed: ${kind.allowed}`);
  return value;
}

/**
 * Refuses or warns about security variables that only `quorate serve` supports. Ignoring them silently, like other
 * QUORATE_* variables, would let the operator believe that a port is protected.
 */
function refuseServeOnlyVariables(reader: EtcdFlagReader, env: Environment): void {
  const givenOf = (secret: string): string[] => [secret, `${secret}_FILE`].filter((name) => env[name] !== undefined);
  for (const name of givenOf(settings.joinToken.name)) {
    reader.warnings.push(
      `${name} is ignored: it needs \`quorate serve\`; here, only certificates protect the peer port`,
    );
  }

  const refused = Object.values(settings).flatMap(({ name, etcd, kind, secret }) => {
    if (etcd !== 'refused') return [];
    if (secret) return givenOf(name);
    return env[name] && kind.parse(env[name]) !== false ? [name] : [];
  });
  for (const name of refused) {
    const advice = '. To enable authentication in quorate-etcd, add the root user and run `etcdctl auth enable`';
    reader.errors.push(`${name} is supported only by \`quorate serve\`${name === settings.bucket.name ? '' : advice}`);
  }
}

/**
 * Returns the advertised client address. Returns '' if there is none, or if its port is 0 (to be chosen by the
 * operating system).
 */
function advertisedClient({ advertisedClients: [first] }: GivenUrls): string {
  return first === undefined || parseAddress(first.address)?.port === 0 ? '' : first.address;
}

/**
 * Adds a warning for each ignored flag and an error for each refused flag. Skips flags that are set to etcd's default.
 */
function checkSupport(reader: EtcdFlagReader): void {
  for (const { name, kind, support, remark, default: defaultValue } of etcdFlags) {
    const value = reader.rawValue(name);
    if (support === 'supported' || value === undefined || equalsDefault(kind, value, defaultValue)) continue;
    const problem = `is ${support}: ${remark}`;
    const commandLineMessage = /-(?:password|token)$/.test(name) ? `--${name} ${problem}` : undefined;
    if (support === 'refused') reader.refuse(name, problem, commandLineMessage);
    else reader.warn(name, problem, commandLineMessage);
  }

  if (reader.rawValue('snapshot-count') !== undefined) {
    const entries = reader.number('snapshot-count');
    reader.warnings.push(
      `--snapshot-count=${entries}: snapshots depend on bytes here: used as ${entries * BYTES_PER_ENTRY} bytes of log, 1 KiB per entry`,
    );
  }
}

function equalsDefault(kind: string, value: string, defaultValue: string): boolean {
  if (value === defaultValue || value === '') return true;
  if (kind === 'boolean') return boolean.parse(value) === boolean.parse(defaultValue);
  if (kind === 'duration') return parseDurationMs(value) === parseDurationMs(defaultValue);
  return false;
}

/**
 * Rejects names and paths that contain quotes, comments or carriage returns. `docker run --env-file` does not strip
 * these from values.
 *
 * A member that already has data is not checked, so that it can still start with such a name or path.
 */
function refuseStrayCharacters(reader: EtcdFlagReader, hasData: boolean): void {
  if (hasData) return;

  const ownName = reader.text('name');
  if (stripQuotesAndComment(ownName) === ownName && printable(ownName) !== ownName) {
    reader.refuseInvalid(
      'name',
      'a name without control characters',
      `--name is ${JSON.stringify(ownName)}: a member's name must not contain control characters`,
    );
  }

  for (const name of ['name', 'data-dir', 'initial-cluster-token']) {
    const text = reader.text(name);
    const meaning = stripQuotesAndComment(text);
    if (meaning === text) continue;
    reader.refuse(
      name,
      'has surrounding quotes, spaces or a comment, which would be treated as part of the value: remove them',
      `--${name} is ${JSON.stringify(text)}; did you mean ${JSON.stringify(meaning)}? ` +
        'Surrounding quotes, comments and spaces are treated as part of the value',
    );
  }
}

export interface GivenUrls {
  readonly clients: readonly Url[];
  readonly metrics: readonly Url[];
  readonly peers: readonly Url[];
  readonly advertisedClients: readonly Url[];
  readonly advertisedPeers: readonly Url[];
}

function readUrls(reader: EtcdFlagReader): GivenUrls {
  const clients = [...reader.bindUrls('listen-client-urls'), ...reader.bindUrls('listen-client-http-urls')];
  const peers = reader.bindUrls('listen-peer-urls');
  const metrics = reader.bindUrls('listen-metrics-urls');
  if (reader.rawValue('listen-client-urls') !== undefined && reader.rawValue('advertise-client-urls') === undefined) {
    reader.errors.push('--advertise-client-urls is required when --listen-client-urls is set explicitly');
  }
  const advertisedPeers = reader.urls('initial-advertise-peer-urls');
  const advertisedClients = reader.urls('advertise-client-urls');
  for (const { text, address } of advertisedPeers) {
    if (parseAddress(address)?.port === 0) reader.errors.push(`${text}: port 0 cannot be advertised`);
  }
  return { clients, metrics, peers, advertisedClients, advertisedPeers };
}

function readCluster(
  reader: EtcdFlagReader,
  name: string,
  advertised: readonly Url[],
  hasData: boolean,
): NonNullable<OpenOptions['cluster']> {
  const token = reader.text('initial-cluster-token');
  const state = reader.text('initial-cluster-state');
  if (state !== 'new' && state !== 'existing') {
    reader.refuseInvalid(
      'initial-cluster-state',
      'new or existing',
      `invalid value ${JSON.stringify(state)} for flag -initial-cluster-state: expected new or existing`,
    );
  }

  const own: InitialClusterEntry = { name, peerUrls: advertised.map(({ text }) => text) };
  const list = reader.text('initial-cluster');
  const members = list === '' ? [own] : parseInitialCluster(list);
  if (typeof members === 'string') {
    reader.refuseInvalid('initial-cluster', 'name=http://host:port, separated by commas', members);
    return { token, members: [own], state: 'new' };
  }

  if (!hasData) {
    const problem = membershipProblem(members, own, reader);
    if (problem !== undefined) reader.errors.push(problem);
  }
  return { token, members, state: state === 'existing' ? 'existing' : 'new' };
}

/** Runs the checks that etcd performs before bootstrapping or joining a cluster. */
function membershipProblem(
  members: readonly InitialClusterEntry[],
  own: InitialClusterEntry,
  reader: EtcdFlagReader,
): string | undefined {
  const self = members.find(({ name }) => name === own.name);
  if (self === undefined) {
    return reader.message(
      ['name', 'initial-cluster'],
      'does not match any member in initial-cluster',
      `couldn't find local name "${own.name}" in the initial cluster configuration`,
    );
  }

  const [listed, advertised] = [self.peerUrls.join(','), own.peerUrls.join(',')];
  if (listed !== advertised) {
    const problem = reader.message(
      ['initial-cluster', 'name', 'initial-advertise-peer-urls'],
      'lists URLs for this member that differ from initial-advertise-peer-urls',
      `--initial-cluster has ${own.name}=${listed} but missing from --initial-advertise-peer-urls=${advertised}`,
    );
    if (!haveSamePorts(self.peerUrls, own.peerUrls)) return problem;
    reader.urlMismatch = { listed: self.peerUrls, advertised: own.peerUrls, problem };
  }

  const all = members.flatMap(({ peerUrls }) => peerUrls);
  return new Set(all).size === all.length
    ? undefined
    : 'initial cluster has duplicate URLs: each peer URL must be unique';
}

function readTimeouts(
  reader: EtcdFlagReader,
): Pick<Config, 'heartbeatIntervalMs' | 'electionTimeoutMs' | 'raftTimeoutMs'> {
  const heartbeatIntervalMs = reader.number('heartbeat-interval');
  const electionTimeoutMs = reader.number('election-timeout');
  const [heartbeat, election] = [formatDurationMs(heartbeatIntervalMs), formatDurationMs(electionTimeoutMs)];

  if (heartbeatIntervalMs < HEARTBEAT_MIN_MS) {
    reader.errors.push(`--heartbeat-interval must be >=${HEARTBEAT_MIN_MS}ms (set to ${heartbeat})`);
  }
  if (HEARTBEATS_PER_ELECTION_MIN * heartbeatIntervalMs > electionTimeoutMs) {
    reader.errors.push(
      `--election-timeout[${election}] should be at least as 5 times as --heartbeat-interval[${heartbeat}]`,
    );
  }
  if (electionTimeoutMs > ELECTION_MAX_MS) {
    reader.errors.push(`--election-timeout[${election}] is too long, and should be set less than ${ELECTION_MAX_MS}ms`);
  }

  // Compute the request timeout with etcd's formula [E15].
  return { heartbeatIntervalMs, electionTimeoutMs, raftTimeoutMs: BASE_REQUEST_TIMEOUT_MS + 2 * electionTimeoutMs };
}

type Retention = Pick<
  OpenOptions,
  'historyMode' | 'historyRetentionMs' | 'historyRetentionRevisions' | 'historyBytesMax'
>;

/** Removes the size limit on history. As in etcd, history is then limited only by the retention flags and the quota. */
const NO_HISTORY_SIZE_LIMIT = { historyBytesMax: Number.MAX_SAFE_INTEGER } as const;

function readRetention(reader: EtcdFlagReader): Retention {
  const mode = reader.text('auto-compaction-mode');
  const retention = reader.text('auto-compaction-retention');
  if (mode !== 'periodic' && mode !== 'revision') {
    reader.refuseInvalid(
      'auto-compaction-mode',
      'periodic or revision',
      `unknown auto-compaction-mode ${JSON.stringify(mode)}`,
    );
    return {};
  }

  // If no retention is given, Quorate still compacts automatically, unlike etcd. Only an explicit retention of 0
  // disables compaction.
  if (retention === '') return { historyMode: mode };
  const count = /^\d{1,12}$/.test(retention) ? Number(retention) : undefined;
  const amount = mode === 'revision' ? count : count === undefined ? parseDurationMs(retention) : count * HOUR_MS;
  if (amount === undefined || amount < 0) {
    reader.refuseInvalid(
      'auto-compaction-retention',
      'an integer, or a duration in periodic mode',
      `error parsing CompactionRetention: ${JSON.stringify(retention)}`,
    );
    return {};
  }

  if (amount === 0) return { historyMode: 'off', ...NO_HISTORY_SIZE_LIMIT };
  return mode === 'revision'
    ? { historyMode: mode, historyRetentionRevisions: amount, ...NO_HISTORY_SIZE_LIMIT }
    : { historyMode: mode, historyRetentionMs: Math.max(1, amount), ...NO_HISTORY_SIZE_LIMIT };
}

function readLimits(reader: EtcdFlagReader): EtcdOptions['settings'] {
  const wanted = reader.number('max-request-bytes');
  const requestBytesMax = Math.min(wanted, ETCD_DEFAULTS.requestBytesMax);
  if (wanted > requestBytesMax) {
    reader.warnings.push(`--max-request-bytes=${wanted}: a request has at most ${requestBytesMax} bytes`);
  }

  const txnOperationsMax = reader.number('max-txn-ops');
  if (txnOperationsMax > TXN_OPERATIONS_CEILING) {
    reader.errors.push(`--max-txn-ops=${txnOperationsMax} is too large: the maximum is ${TXN_OPERATIONS_CEILING}`);
  }

  const progressIntervalMs = reader.durationMs('watch-progress-notify-interval');
  return {
    txnOperationsMax,
    requestBytesMax,
    hasEtcdSnapshots: true,
    isStrict: reader.boolean('strict-reconfig-check'),
    progressIntervalMs: progressIntervalMs > 0 ? progressIntervalMs : ETCD_DEFAULTS.progressIntervalMs,
  };
}

/** Strips the quotes, the comment and the spaces that `docker run --env-file` and Kubernetes leave around a value. */
function stripQuotesAndComment(text: string): string {
  const trimmed = text.trim();
  const quoted = /^(["'`])((?:(?!\1)[^])*)\1\s*(?:#.*)?$/.exec(trimmed)?.[2];
  return quoted ?? trimmed.replace(/(?:^|\s)#.*$/, '').trim();
}
