/**
 * Defines every setting of `quorate serve` and `quorate-etcd`. Flags, `--help`, `--print-config`, error messages and
 * the manual's lists are generated from these entries. To regenerate the lists, run `make reference`.
 */
import type { OpenOptions } from '@quorate/replica';
import { type AuthConfig, authSettings } from './auth-settings.js';
import { type AwsVariables, type BackupConfig, backupOptions, backupSettings } from './backup-settings.js';
import { type CheckConfig, checkSettings } from './check-settings.js';
import { type HistoryConfig, historySettings } from './history-settings.js';
import { address, addressList, boolean, choice, duration, hostList, integer, originList, size, text } from './kinds.js';
import { type Setting, setting } from './setting.js';
import { type TlsConfig, tlsSettings } from './tls-settings.js';
import { type UiConfig, uiSettings } from './ui-settings.js';

export { flagName, type Setting } from './setting.js';

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const MEBIBYTE = 1024 * 1024;

/**
 * Patterns for directory paths and member names. They reject the quotes and trailing comments that some env file
 * parsers leave in a value.
 */
const FOLDER = /^(?!(["'`]).*\1$)(?!\s|.*\s(?:#|$))\P{Cc}+$/u;
const NAME = /^(?!(["'`]).*\1$)[^\s,\p{Cc}]{1,128}$/u;

/**
 * Highest allowed values of the settings that limit key size and value size. Such a key and value still fit into one
 * request if QUORATE_HTTP_BODY_MAX_BYTES is set to its maximum.
 */
export const KEY_BYTES_CEILING: number = 64 * 1024;
export const VALUE_BYTES_CEILING: number = 8 * MEBIBYTE;
/** Worst-case JSON expansion: a single byte may be escaped as six characters, such as `\u0000`. */
export const JSON_BYTES_PER_BYTE_MAX = 6;

/**
 * The validated settings. If QUORATE_LISTEN has port 0, `advertiseAddress` is '' because the port is not known yet.
 * parseConfig() fills in every default. A program that builds this object may leave out the optional fields, so a new
 * setting must be optional.
 */
export interface Config
  extends AwsVariables,
    TlsConfig,
    AuthConfig,
    Partial<BackupConfig>,
    Partial<CheckConfig>,
    Partial<HistoryConfig>,
    UiConfig {
  /** The variables of the secrets that look like placeholders. @internal */
  readonly unexpanded?: readonly string[];
  /** The default of `advertiseAddress`, if its host is taken from the peer address. @internal */
  readonly addressFromPeer?: { readonly host: string; readonly port: number };
  readonly serverAddress: string;
  readonly shutdownTimeoutMs: number;
  readonly requestTimeoutMs: number;
  readonly keyBytesMax: number;
  readonly valueBytesMax: number;
  readonly keysMax: number;
  /**
   * This field and the next four may be undefined if SERVICE_DEBUG is on. In addition, `raftLeader` may be undefined if
   * `expect` or join addresses are set, and a member that runs alone has neither `raftLeader` nor a peer address.
   */
  readonly raftLeader: boolean | undefined;
  readonly raftStoreDir: string | undefined;
  readonly raftAddress: string | undefined;
  readonly raftNodeId: string | undefined;
  readonly raftAdvertiseAddress: string | undefined;
  readonly raftJoinAddresses: readonly string[];
  /**
   * Number of members that bootstrap the cluster together. If undefined, the member with `raftLeader` set creates the
   * cluster.
   */
  readonly expect: number | undefined;
  /** Whether a removed member joins again when it starts. */
  readonly rejoin: boolean;
  /**
   * How long a member may be unreachable before the cluster removes it. If undefined, members are never removed
   * automatically.
   */
  readonly removeAbsentAfterMs: number | undefined;
  readonly raftTimeoutMs: number;
  readonly debug: boolean;
  readonly advertiseAddress: string;
  readonly heartbeatIntervalMs: number;
  readonly electionTimeoutMs: number;
  readonly electionPriority?: number;
  readonly snapshotLogBytesMin: number;
  readonly segmentBytes: number;
  readonly awaitDisk: 'brief' | 'never';
  /** Cap on the cluster version. Default: the highest version that all members support. */
  readonly clusterVersionMax: number | undefined;
  /** Storage quota. The default depends on the available memory. */
  readonly quotaBytes: number | undefined;
  readonly userLeasesMax: number | undefined;
  readonly txnOperationsMax?: number;
  readonly bodyBytesMax: number;
  readonly requestsMax: number;
  readonly connectionsMax: number;
  readonly origins: readonly string[];
  /** Host names under which clients reach the server. For the default, see http/own-hosts.ts. */
  readonly hosts: readonly string[] | undefined;
  /** Duration above which a request is logged as slow. 0 turns it off, as for `slowApplyMs`. */
  readonly slowRequestMs?: number;
  readonly slowApplyMs?: number;
  readonly diskTimeoutMs?: number;
  readonly settingsFile?: string | undefined;
  readonly logLevel: LogLevel;
  readonly logFormat: LogFormat;
}

export type LogLevel = 'trace' | 'debug' | 'info' | 'warn' | 'error' | 'fatal' | 'silent';
export type LogFormat = 'json' | 'text';

const logLevels = choice<LogLevel>('trace', 'debug', 'info', 'warn', 'error', 'fatal', 'silent');

export type SettingKey = Exclude<keyof Config, 'unexpanded' | 'addressFromPeer' | 'awsVariables'>;

export const settings: { readonly [K in SettingKey]: Setting<NonNullable<Config[K]>> } = {
  serverAddress: setting(
    'SERVER_ADDRESS',
    address(0),
    'host:port for clients, both gRPC and HTTP; port 0 takes a free one',
    {
      flag: 'listen',
      required: 'always',
      etcd: '--listen-client-urls',
    },
  ),
  shutdownTimeoutMs: setting(
    'SERVER_SHUTDOWN_TIMEOUT',
    duration(0, HOUR_MS),
    'longest graceful stop, which hands leadership over and finishes requests; a hanging disk gets at least 2s',
    { default: 5000, etcd: 'ignored' },
  ),
  requestTimeoutMs: setting('ROUTER_REQUEST_TIMEOUT', duration(1, HOUR_MS), 'a longer request fails with 504', {
    default: 30_000,
    etcd: 'ignored',
  }),
  keyBytesMax: setting(
    'SERVICE_KEY_MAX_LEN',
    size(1, KEY_BYTES_CEILING),
    'longest key in the key API (/key), in bytes',
    { default: 100, live: true, etcd: 'ignored' },
  ),
  valueBytesMax: setting(
    'SERVICE_VAL_MAX_LEN',
    size(0, VALUE_BYTES_CEILING),
    'longest value in the key API, in bytes',
    { default: 200, live: true, etcd: 'ignored' },
  ),
  keysMax: setting(
    'SERVICE_MAX_MAP_SIZE',
    integer('keys', 1, 1_000_000_000),
    'the key API creates no more keys once the store has this many, whichever API created them',
    { default: 1000, live: true, etcd: 'ignored' },
  ),
  raftLeader: setting(
    'SERVICE_RAFT_LEADER',
    boolean,
    'this member bootstraps a cluster by itself, if its data directory is empty and it finds none to join',
    { flag: 'bootstrap', required: 'founder', etcd: '--initial-cluster' },
  ),
  raftStoreDir: setting(
    'SERVICE_RAFT_STORE_DIR',
    text('a directory, without quotes around it or control characters in it', FOLDER),
    'data directory, created if it is missing',
    { flag: 'data-dir', required: 'raft', etcd: '--data-dir' },
  ),
  raftAddress: setting(
    'SERVICE_RAFT_ADDR',
    address(1),
    'host:port for the other members; without it, the member runs alone',
    {
      flag: 'peer-listen',
      required: 'raft',
      etcd: '--listen-peer-urls',
    },
  ),
  raftNodeId: setting(
    'SERVICE_RAFT_NODE_ID',
    text('1 to 128 printable characters without spaces or commas, and without quotes around them', NAME),
    "the member's name",
    { flag: 'name', required: 'raft', etcd: '--name' },
  ),
  raftJoinAddresses: setting(
    'SERVICE_RAFT_JOIN_ADDR',
    addressList,
    'client addresses of the members, separated by commas; a member with an empty data directory joins their cluster',
    { flag: 'join', default: [], etcd: '--initial-cluster' },
  ),
  expect: setting(
    'QUORATE_EXPECT',
    integer('members', 1, 9),
    'number of members that bootstrap the cluster together; give each the same join addresses, which list them all',
    { flag: 'bootstrap-expect', etcd: '--initial-cluster' },
  ),
  rejoin: setting(
    'QUORATE_REJOIN',
    boolean,
    'a member that was removed for its absence, or by `member remove --rejoin`, joins again when it starts; its old data is kept as <directory>.removed',
    { default: false, etcd: 'ignored' },
  ),
  removeAbsentAfterMs: setting(
    'QUORATE_REMOVE_ABSENT_AFTER',
    duration(1000, 1000 * HOUR_MS),
    'the leader removes members that are silent for this long, such as 10m, but keeps QUORATE_BOOTSTRAP_EXPECT voters (at least 3)',
    { etcd: 'ignored' },
  ),
  raftTimeoutMs: setting('SERVICE_RAFT_TIMEOUT', duration(1, HOUR_MS), 'longest time to join, and for one write', {
    default: 20_000,
    option: 'requestTimeoutMs',
    etcd: 'ignored',
  }),
  debug: setting('SERVICE_DEBUG', boolean, 'keep the data in memory only, without log and other members', {
    default: false,
    etcd: 'ignored',
  }),
  advertiseAddress: setting(
    'QUORATE_ADVERTISE_ADDRESS',
    address(1),
    'host:port at which others reach the client port; default: the address that it listens on, with the host of the peer address in place of 0.0.0.0',
    { flag: 'advertise', etcd: '--advertise-client-urls' },
  ),
  raftAdvertiseAddress: setting(
    'QUORATE_RAFT_ADVERTISE_ADDRESS',
    address(1),
    'host:port at which the other members reach the peer port; default: the address that it listens on',
    { flag: 'peer-advertise', etcd: '--initial-advertise-peer-urls' },
  ),
  heartbeatIntervalMs: setting(
    'QUORATE_HEARTBEAT_INTERVAL',
    duration(10, MINUTE_MS),
    "interval of the leader's heartbeats",
    { default: 100, option: 'heartbeatMs', etcd: '--heartbeat-interval' },
  ),
  electionTimeoutMs: setting(
    'QUORATE_ELECTION_TIMEOUT',
    duration(50, 5 * MINUTE_MS),
    'a member that hears no leader for this long, or up to a third longer, starts an election',
    { default: 500, option: 'electionMs', etcd: '--election-timeout' },
  ),
  electionPriority: setting(
    'QUORATE_ELECTION_PRIORITY',
    { ...integer('', 1, 255), allowed: 'a whole number from 1 to 255' },
    'a leader hands over to a member with a higher priority; give 1 to a machine that should lead only if no other can',
    { default: 100, option: 'priority', etcd: 'ignored' },
  ),
  snapshotLogBytesMin: setting(
    'QUORATE_SNAPSHOT_LOG_BYTES',
    size(1, 1024 * 1024 * MEBIBYTE),
    'size that the log must have before a regular snapshot is taken',
    { default: 32 * MEBIBYTE, option: 'snapshotLogBytesMin', etcd: '--snapshot-count' },
  ),
  segmentBytes: setting('QUORATE_SEGMENT_BYTES', size(64 * 1024, 1024 * MEBIBYTE), 'size of a log file', {
    default: 64 * MEBIBYTE,
    option: 'segmentBytes',
    etcd: 'ignored',
  }),
  awaitDisk: setting(
    'QUORATE_AWAIT_DISK',
    choice('brief', 'never'),
    'brief: with little to do and a fast disk, the main thread writes to the log itself, which is faster, but a hanging disk stops the process; never: other threads write',
    { default: 'brief', option: 'awaitDisk' },
  ),
  clusterVersionMax: setting(
    'QUORATE_CLUSTER_VERSION_MAX',
    integer('versions', 1, 1_000),
    'highest version of the cluster, so that members can return to an older release; default: what all members know',
    { option: 'clusterVersionMax' },
  ),
  quotaBytes: setting(
    'QUORATE_QUOTA_BYTES',
    size(1, 1024 * 1024 * MEBIBYTE),
    'memory for keys, values and history, such as 4GiB, beyond which puts are refused; default: half of the memory of the machine or ' +
      'container beyond 256 MiB, at most 2 GiB',
    { flag: 'quota', option: 'quotaBytes', live: true, etcd: '--quota-backend-bytes' },
  ),
  txnOperationsMax: setting(
    'QUORATE_TXN_OPERATIONS_MAX',
    integer('operations', 128, 16_384),
    'most conditions in a transaction, and most operations in each of its branches',
    { default: 1_024, etcd: '--max-txn-ops' },
  ),
  userLeasesMax: setting(
    'QUORATE_USER_LEASES_MAX',
    integer('leases', 0, 1_000_000),
    'most leases of a user without the role root; default: 100,000, or as many as fit into an eighth of the quota if that is less',
    { option: 'userLeasesMax', live: true },
  ),
  bodyBytesMax: setting(
    'QUORATE_HTTP_BODY_MAX_BYTES',
    size(1024, 64 * MEBIBYTE),
    "longest request body, except for etcd's API under /v3/; a longer one gets 413",
    { default: 1.5 * MEBIBYTE, live: true, etcd: 'ignored' },
  ),
  requestsMax: setting(
    'QUORATE_HTTP_REQUESTS_MAX',
    integer('requests', 1, 1_000_000),
    'most requests for keys at the same time; further ones get 503',
    { default: 10_000, live: true, etcd: 'ignored' },
  ),
  connectionsMax: setting(
    'QUORATE_HTTP_CONNECTIONS_MAX',
    integer('connections', 1, 1_000_000),
    'most HTTP connections at the same time, fewer where the limit on open files or the heap is low; callers share them',
    { default: 10_000, etcd: 'ignored' },
  ),
  origins: setting(
    'QUORATE_HTTP_ORIGINS',
    originList,
    'origins whose web pages may call, separated by commas, such as https://app.example.org; *: all',
    { default: [], etcd: '--cors' },
  ),
  hosts: setting(
    'QUORATE_HTTP_HOSTS',
    hostList,
    'further host names of this server, separated by commas; without TLS, requests to other names are refused; *: all. ' +
      'Default: only browsers are refused',
    { etcd: '--host-whitelist' },
  ),
  ...tlsSettings,
  ...authSettings,
  ...backupSettings,
  ...historySettings,
  ...checkSettings,
  ...uiSettings,
  slowRequestMs: setting(
    'QUORATE_SLOW_REQUEST',
    duration(0, HOUR_MS),
    'a longer request is logged with its caller and phases; 0: none',
    { default: 300, live: true, etcd: '--warning-unary-request-duration' },
  ),
  slowApplyMs: setting(
    'QUORATE_SLOW_APPLY',
    duration(0, HOUR_MS),
    'a request is also logged if applying or reading it takes longer; 0: none',
    { default: 100, live: true, etcd: '--warning-apply-duration' },
  ),
  diskTimeoutMs: setting(
    'QUORATE_DISK_TIMEOUT',
    duration(100, HOUR_MS),
    'a longer operation on the data directory is logged, and fails /readyz until it ends',
    { default: 10_000, option: 'diskTimeoutMs' },
  ),
  settingsFile: setting(
    'QUORATE_SETTINGS_FILE',
    text('the path of a file, without quotes around it or control characters in it', FOLDER),
    'env file that overrides the environment; the member applies changes of log level, quota, request limits and audit log without a restart',
  ),
  logLevel: setting(
    'QUORATE_LOG_LEVEL',
    { ...logLevels, parse: (given) => logLevels.parse(given.replace(/^warning$/i, 'warn')) },
    'least severe lines to log: trace, debug, info, warn, error, fatal or silent',
    { default: 'info', live: true, etcd: '--log-level' },
  ),
  logFormat: setting(
    'QUORATE_LOG_FORMAT',
    choice('json', 'text'),
    'json: one line of JSON per event; text: for people, and the default in a terminal',
    { default: 'json', etcd: '--log-format' },
  ),
};

export const settingKeys: readonly SettingKey[] = Object.keys(settings) as SettingKey[];

/** Adds the default of each setting that `config` lacks. */
export function withDefaults(config: Config): Required<Config> {
  const missing = settingKeys.filter((key) => config[key] === undefined).map((key) => [key, settings[key].default]);
  return { ...config, ...Object.fromEntries(missing) } as Required<Config>;
}

/** Whether the member has Raft and a data directory, but no peer port, like an embedded store. */
export function runsAlone({ debug, raftAddress }: Config): boolean {
  return !debug && raftAddress === undefined;
}

export const RELOADABLE_KEYS: readonly SettingKey[] = settingKeys.filter((key) => settings[key].live);

/** Maps the settings to the member's OpenOptions. */
export function memberOptions(config: Config): Partial<OpenOptions> {
  const given = settingKeys.filter((key) => settings[key].option !== undefined && config[key] !== undefined);
  const backup = backupOptions(config);
  return { ...Object.fromEntries(given.map((key) => [settings[key].option, config[key]])), ...(backup && { backup }) };
}

/** Environment variables used by other commands. The server does not warn about them as unknown settings. */
export const OTHER_VARIABLES: readonly string[] = [
  'QUORATE_ENDPOINTS',
  'QUORATE_USER',
  'QUORATE_PASSWORD',
  'QUORATE_PASSWORD_FILE',
  'QUORATE_CACERT',
  'QUORATE_CERT',
  'QUORATE_KEY',
];
