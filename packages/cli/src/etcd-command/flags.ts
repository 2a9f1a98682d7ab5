/**
 * Every flag of etcd 3.4 to 3.7 (server/embed/config.go and server/etcdmain/config.go), and how `quorate-etcd` treats
 * it:
 *
 *     supported  works as in etcd, apart from any difference noted in its entry
 *     ignored    causes a warning if the value is not etcd's default: the flag has no meaning in Quorate
 *     refused    ends the program if the value is not etcd's default: ignoring it would be unsafe, or create a
 *                different cluster
 *
 * Parsing, help, the ETCD_* variables and docs/operating/replacing-etcd.md are generated from these entries.
 */

export type FlagKind = 'text' | 'boolean' | 'integer' | 'natural' | 'duration' | 'urls';
export type FlagSupport = 'supported' | 'ignored' | 'refused';

export interface EtcdFlag {
  readonly name: string;
  readonly kind: FlagKind;
  /** etcd's default as text; '' if there is none. */
  readonly default: string;
  readonly support: FlagSupport;
  /** How Quorate's behaviour differs from etcd's, or why the flag is not supported. */
  readonly remark: string;
}

type FlagRow = readonly [name: string, kind: FlagKind, defaultValue: string, remark?: string];

const SUPPORTED: readonly FlagRow[] = [
  ['config-file', 'text', '', 'replaces all other flags and ETCD_* variables; unknown keys cause a warning'],
  ['name', 'text', 'default', 'a data directory keeps its name'],
  ['data-dir', 'text', '', 'default: ${name}.etcd; the format is Quorate’s own'],
  ['listen-peer-urls', 'urls', 'http://localhost:2380'],
  [
    'listen-client-urls',
    'urls',
    'http://localhost:2379',
    'gRPC and HTTP on each; the same address with http and https serves both',
  ],
  ['listen-client-http-urls', 'urls', '', 'serves HTTP and gRPC, and so does --listen-client-urls'],
  ['listen-metrics-urls', 'urls', '', '/metrics, /health, /livez, /readyz'],
  ['initial-advertise-peer-urls', 'urls', 'http://localhost:2380', 'the first one, in alphabetical order, is dialled'],
  ['advertise-client-urls', 'urls', 'http://localhost:2379', 'required with --listen-client-urls'],
  ['initial-cluster', 'text', '', 'default: ${name} with --initial-advertise-peer-urls'],
  ['initial-cluster-state', 'text', 'new', 'new or existing; only for an empty data directory'],
  ['initial-cluster-token', 'text', 'etcd-cluster', 'only for an empty data directory'],
  ['force-new-cluster', 'boolean', 'false', 'keeps everything in the log, committed or not; remove it after one start'],
  ['strict-reconfig-check', 'boolean', 'true', 'with false, only a change that would lose the quorum is refused'],
  ['snapshot-count', 'natural', '100000', 'counts 1 KiB of log per entry: snapshots depend on bytes'],
  ['heartbeat-interval', 'natural', '100', 'milliseconds, 10 or more'],
  ['election-timeout', 'natural', '1000', 'milliseconds, at most 50000, at least five heartbeats'],
  [
    'quota-backend-bytes',
    'integer',
    '0',
    'of memory; 0: half of the memory beyond 256 MiB, from 32 MiB to 2 GiB; negative: no limit; the alarm clears by itself',
  ],
  ['auto-compaction-mode', 'text', 'periodic', 'periodic or revision'],
  [
    'auto-compaction-retention',
    'text',
    '',
    'default: one hour, within 64 MiB of history; a value here holds as long as the quota allows; 0: everything',
  ],
  ['corrupt-check-time', 'duration', '0s', 'the time between comparisons of all members; 0s: every hour'],
  ['experimental-corrupt-check-time', 'duration', '0s', 'as --corrupt-check-time'],
  [
    'experimental-initial-corrupt-check',
    'boolean',
    'false',
    'compares all members after this start, while this member already serves',
  ],
  [
    'experimental-compact-hash-check-enabled',
    'boolean',
    'false',
    'compares all members every --compact-hash-check-time',
  ],
  [
    'compact-hash-check-time',
    'duration',
    '1m',
    'each comparison hashes all data, whether or not there was a compaction',
  ],
  ['experimental-compact-hash-check-time', 'duration', '1m', 'as --compact-hash-check-time'],
  [
    'feature-gates',
    'text',
    '',
    'InitialCorruptCheck and CompactHashCheck, as their experimental flags; other gates are ignored',
  ],
  ['auth-token', 'text', 'simple', 'or jwt,sign-method=…,pub-key=…,priv-key=…,ttl=…'],
  ['auth-token-ttl', 'natural', '300', 'seconds after the login and after each use; valid at every member'],
  [
    'bcrypt-cost',
    'natural',
    '10',
    'from 4 to 16; a password above 72 bytes is hashed with scrypt, which etcd cannot check',
  ],
  ['cert-file', 'text', '', 'read again when it changes, like all files of TLS'],
  ['key-file', 'text', ''],
  ['client-cert-file', 'text', '', 'shown to other members when joining over HTTP'],
  ['client-key-file', 'text', ''],
  ['trusted-ca-file', 'text', '', 'each client needs a certificate of these CAs'],
  ['client-cert-auth', 'boolean', 'false', 'the common name is the user, over the JSON gateway too'],
  ['client-crl-file', 'text', '', 'PEM or DER'],
  ['client-cert-allowed-hostname', 'text', ''],
  ['auto-tls', 'boolean', 'false', 'encrypts, but nobody can check the certificate'],
  ['peer-cert-file', 'text', ''],
  ['peer-key-file', 'text', ''],
  ['peer-client-cert-file', 'text', ''],
  ['peer-client-key-file', 'text', ''],
  ['peer-trusted-ca-file', 'text', '', 'each member needs a certificate of these CAs, which has full access'],
  ['peer-client-cert-auth', 'boolean', 'false'],
  ['peer-crl-file', 'text', '', 'PEM or DER'],
  ['peer-cert-allowed-cn', 'text', ''],
  ['peer-cert-allowed-hostname', 'text', ''],
  ['peer-skip-client-san-verification', 'boolean', 'false'],
  ['experimental-peer-skip-client-san-verification', 'boolean', 'false', 'the former name'],
  ['peer-auto-tls', 'boolean', 'false', 'encrypts, but anybody may connect'],
  ['self-signed-cert-validity', 'natural', '1', 'years'],
  ['tls-min-version', 'text', 'TLS1.2', 'TLS1.2 or TLS1.3'],
  ['tls-max-version', 'text', '', 'TLS1.2 or TLS1.3'],
  ['cipher-suites', 'text', '', 'insecure ones are refused'],
  ['host-whitelist', 'text', '*', 'without it, browsers may use only names of this server'],
  ['cors', 'text', '*', 'without it, no page of another origin may call'],
  ['max-txn-ops', 'natural', '128', 'at most 16384'],
  ['max-request-bytes', 'natural', '1572864', 'at most that'],
  ['max-learners', 'natural', '1', 'counts at the leader'],
  ['experimental-max-learners', 'natural', '1', 'the former name of --max-learners'],
  ['watch-progress-notify-interval', 'duration', '10m'],
  ['experimental-watch-progress-notify-interval', 'duration', '10m', 'the former name'],
  ['warning-apply-duration', 'duration', '100ms', 'a request is logged if applying or reading it takes longer'],
  ['experimental-warning-apply-duration', 'duration', '100ms', 'the former name'],
  ['warning-unary-request-duration', 'duration', '300ms', 'a longer request is logged'],
  ['experimental-warning-unary-request-duration', 'duration', '300ms', 'the former name'],
  ['log-level', 'text', 'info', 'debug, info, warn, error, panic, fatal, in capital or small letters'],
  ['log-format', 'text', 'json', 'json or console'],
  ['version', 'boolean', 'false'],
];

const NO_DISCOVERY = 'discovery is not supported: name the members in --initial-cluster';

const REFUSED: readonly FlagRow[] = [
  ['unsafe-no-fsync', 'boolean', 'false', 'an acknowledged write is on disk, always'],
  ['discovery', 'text', '', NO_DISCOVERY],
  ['discovery-endpoints', 'text', '', NO_DISCOVERY],
  ['discovery-token', 'text', '', NO_DISCOVERY],
  ['discovery-srv', 'text', '', NO_DISCOVERY],
  ['discovery-srv-name', 'text', '', NO_DISCOVERY],
  ['proxy', 'text', 'off', 'this program is not a proxy'],
];

const NO_BBOLT = 'there is no bbolt backend';
const NO_V2 = 'the v2 API is not served';

const IGNORED: readonly FlagRow[] = [
  ['wal-dir', 'text', '', 'the log is in --data-dir'],
  ['initial-election-tick-advance', 'boolean', 'true', 'elections do not need it'],
  ['max-snapshots', 'natural', '5', 'one is kept'],
  ['max-wals', 'natural', '5', 'the log is removed after a snapshot'],
  ['snapshot-catchup-entries', 'natural', '5000', 'the log in memory is bounded in bytes'],
  ['experimental-snapshot-catchup-entries', 'natural', '5000', 'the log in memory is bounded in bytes'],
  ['backend-bbolt-freelist-type', 'text', 'map', NO_BBOLT],
  ['experimental-backend-bbolt-freelist-type', 'text', '', NO_BBOLT],
  ['backend-batch-interval', 'duration', '', NO_BBOLT],
  ['backend-batch-limit', 'integer', '0', NO_BBOLT],
  ['bootstrap-defrag-threshold-megabytes', 'natural', '0', NO_BBOLT],
  ['experimental-bootstrap-defrag-threshold-megabytes', 'natural', '0', NO_BBOLT],
  ['memory-mlock', 'boolean', 'false', NO_BBOLT],
  ['experimental-memory-mlock', 'boolean', 'false', NO_BBOLT],
  ['experimental-txn-mode-write-with-shared-buffer', 'boolean', 'true', NO_BBOLT],
  ['experimental-stop-grpc-service-on-defrag', 'boolean', 'false', NO_BBOLT],
  ['compaction-batch-limit', 'integer', '1000', NO_BBOLT],
  ['experimental-compaction-batch-limit', 'integer', '1000', NO_BBOLT],
  ['compaction-sleep-interval', 'duration', '10ms', NO_BBOLT],
  ['experimental-compaction-sleep-interval', 'duration', '10ms', NO_BBOLT],
  ['max-concurrent-streams', 'natural', '4294967295', 'the limit is Quorate’s'],
  ['enable-grpc-gateway', 'boolean', 'true', 'it is always on'],
  ['grpc-keepalive-min-time', 'duration', '5s', 'the limits are Quorate’s'],
  ['grpc-keepalive-interval', 'duration', '2h', 'the limits are Quorate’s'],
  ['grpc-keepalive-timeout', 'duration', '20s', 'the limits are Quorate’s'],
  ['socket-reuse-port', 'boolean', 'false', 'a port belongs to one process'],
  ['socket-reuse-address', 'boolean', 'false', 'it is always on'],
  ['raft-read-timeout', 'duration', '5s', 'members use another protocol'],
  ['raft-write-timeout', 'duration', '5s', 'members use another protocol'],
  ['pre-vote', 'boolean', 'true', 'it is always on'],
  ['enable-v2', 'boolean', 'false', NO_V2],
  ['v2-deprecation', 'text', '', NO_V2],
  ['experimental-enable-v2v3', 'text', '', NO_V2],
  ['discovery-fallback', 'text', 'exit', NO_DISCOVERY],
  ['discovery-proxy', 'text', '', NO_DISCOVERY],
  ['discovery-dial-timeout', 'duration', '2s', NO_DISCOVERY],
  ['discovery-request-timeout', 'duration', '5s', NO_DISCOVERY],
  ['discovery-keepalive-time', 'duration', '2s', NO_DISCOVERY],
  ['discovery-keepalive-timeout', 'duration', '6s', NO_DISCOVERY],
  ['discovery-insecure-transport', 'boolean', 'true', NO_DISCOVERY],
  ['discovery-insecure-skip-tls-verify', 'boolean', 'false', NO_DISCOVERY],
  ['discovery-cert', 'text', '', NO_DISCOVERY],
  ['discovery-key', 'text', '', NO_DISCOVERY],
  ['discovery-cacert', 'text', '', NO_DISCOVERY],
  ['discovery-user', 'text', '', NO_DISCOVERY],
  ['discovery-password', 'text', '', NO_DISCOVERY],
  ['proxy-failure-wait', 'natural', '5000', 'there is no proxy'],
  ['proxy-refresh-interval', 'natural', '30000', 'there is no proxy'],
  ['proxy-dial-timeout', 'natural', '1000', 'there is no proxy'],
  ['proxy-write-timeout', 'natural', '5000', 'there is no proxy'],
  ['proxy-read-timeout', 'natural', '0', 'there is no proxy'],
  ['enable-pprof', 'boolean', 'false', 'use Node’s own profiler'],
  ['debug', 'boolean', 'false', 'use --log-level debug'],
  ['metrics', 'text', 'basic', 'there is one set of metrics'],
  ['logger', 'text', 'zap', 'lines are JSON on standard error'],
  ['log-outputs', 'text', 'default', 'lines go to standard error'],
  ['log-output', 'text', 'default', 'lines go to standard error'],
  ['log-package-levels', 'text', '', 'use --log-level'],
  ['enable-log-rotation', 'boolean', 'false', 'lines go to standard error'],
  ['log-rotation-config-json', 'text', '', 'lines go to standard error'],
  ['disable-log-sampling', 'boolean', 'false', 'no line is left out'],
  ['enable-distributed-tracing', 'boolean', 'false', 'there is no tracing'],
  ['distributed-tracing-address', 'text', 'localhost:4317', 'there is no tracing'],
  ['distributed-tracing-service-name', 'text', 'etcd', 'there is no tracing'],
  ['distributed-tracing-instance-id', 'text', '', 'there is no tracing'],
  ['distributed-tracing-sampling-rate', 'integer', '0', 'there is no tracing'],
  ['experimental-enable-distributed-tracing', 'boolean', 'false', 'there is no tracing'],
  ['experimental-distributed-tracing-address', 'text', 'localhost:4317', 'there is no tracing'],
  ['experimental-distributed-tracing-service-name', 'text', 'etcd', 'there is no tracing'],
  ['experimental-distributed-tracing-instance-id', 'text', '', 'there is no tracing'],
  ['experimental-distributed-tracing-sampling-rate', 'integer', '0', 'there is no tracing'],
  ['experimental-enable-lease-checkpoint', 'boolean', 'false', 'deadlines of leases are always replicated'],
  ['experimental-enable-lease-checkpoint-persist', 'boolean', 'false', 'deadlines of leases are always replicated'],
  ['downgrade-check-time', 'duration', '5s', 'there is no downgrade'],
  ['experimental-downgrade-check-time', 'duration', '5s', 'there is no downgrade'],
  ['experimental-set-member-localaddr', 'boolean', 'false', 'the system chooses the local address'],
  ['next-cluster-version-compatible', 'boolean', 'false', 'members negotiate the cluster version themselves'],
];

export const etcdFlags: readonly EtcdFlag[] = [
  ...SUPPORTED.map((row) => flag(row, 'supported')),
  ...REFUSED.map((row) => flag(row, 'refused')),
  ...IGNORED.map((row) => flag(row, 'ignored')),
];

export const flagsByName: ReadonlyMap<string, EtcdFlag> = new Map(etcdFlags.map((one) => [one.name, one]));

/** Converts a flag name to a variable name. Example: `listen-client-urls` becomes `ETCD_LISTEN_CLIENT_URLS`. */
export function variableOf(name: string): string {
  return `ETCD_${name.toUpperCase().replaceAll('-', '_')}`;
}

function flag([name, kind, value, remark = '']: FlagRow, support: FlagSupport): EtcdFlag {
  return { name, kind, default: value, support, remark };
}
