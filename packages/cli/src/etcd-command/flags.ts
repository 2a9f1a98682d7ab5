/**
 * Every flag of etcd 3.4 to 3.7 (server/embed/config.go and server/etcdmain/config.go), and how `quorate-etcd` treats
 * it:
 *
 *     supported  works as in etcd, apart from any difference noted in its entry
 *     ignored    causes a warning if the value is not etcd's default: the flag has no meaning in Quorate
 *     refused    ends the program if the value is not etcd's default: ignoring it would be unsafe, or create a
 *                different cluster
 *
 * Parsing, help, the ETCD_* variables and docs/reference/quorate-etcd.md are generated from these entries.
 */

export type FlagKind = 'text' | 'boolean' | 'integer' | 'natural' | 'duration' | 'urls';
export type FlagSupport = 'supported' | 'ignored' | 'refused';

export interface EtcdFlag {
  readonly name: string;
  readonly kind: FlagKind;
  /** etcd's default as text; '' if there is none. */
  readonly default: string;
  readonly support: FlagSupport;
  /** The flag's help text, including any difference from etcd, or why the flag is not supported. */
  readonly remark: string;
}

type FlagRow = readonly [name: string, kind: FlagKind, defaultValue: string, remark?: string];

const SUPPORTED: readonly FlagRow[] = [
  [
    'config-file',
    'text',
    '',
    'path to a YAML configuration file, used instead of all other flags and ETCD_* variables (unknown keys cause a warning)',
  ],
  ['name', 'text', 'default', 'member name (an existing data directory keeps its original name)'],
  ['data-dir', 'text', '', 'path to the data directory, which uses Quorate’s own format (default: ${name}.etcd)'],
  ['listen-peer-urls', 'urls', 'http://localhost:2380'],
  [
    'listen-client-urls',
    'urls',
    'http://localhost:2379',
    'URLs to listen on for gRPC and HTTP client traffic. To accept both TLS and plaintext on one address, list the address twice, with https and http',
  ],
  [
    'listen-client-http-urls',
    'urls',
    '',
    'additional URLs to listen on for client traffic (unlike in etcd, all client URLs serve both HTTP and gRPC)',
  ],
  ['listen-metrics-urls', 'urls', '', 'additional URLs that serve /metrics, /health, /livez and /readyz'],
  [
    'initial-advertise-peer-urls',
    'urls',
    'http://localhost:2380',
    'peer URLs to advertise to other members. If several are given, members connect to the first in alphabetical order',
  ],
  [
    'advertise-client-urls',
    'urls',
    'http://localhost:2379',
    'client URLs to advertise; required if --listen-client-urls is set',
  ],
  [
    'initial-cluster',
    'text',
    '',
    'initial cluster members (default: this member only, from --name and --initial-advertise-peer-urls)',
  ],
  [
    'initial-cluster-state',
    'text',
    'new',
    'initial cluster state, "new" or "existing" (used only if the data directory is empty)',
  ],
  [
    'initial-cluster-token',
    'text',
    'etcd-cluster',
    'cluster token for bootstrap; used only if the data directory is empty',
  ],
  [
    'force-new-cluster',
    'boolean',
    'false',
    'force a new single-member cluster from this member’s log, including uncommitted entries (remove the flag before the next start)',
  ],
  [
    'strict-reconfig-check',
    'boolean',
    'true',
    'reject unsafe membership changes; if false, only changes that would lose quorum are rejected',
  ],
  [
    'snapshot-count',
    'natural',
    '100000',
    'approximate number of log entries between snapshots. The count is converted to a log size, assuming 1 KiB per entry',
  ],
  ['heartbeat-interval', 'natural', '100', 'heartbeat interval in milliseconds (minimum: 10)'],
  [
    'election-timeout',
    'natural',
    '1000',
    'election timeout in milliseconds; must be at least five heartbeat intervals and at most 50000',
  ],
  [
    'quota-backend-bytes',
    'integer',
    '0',
    'memory quota in bytes, or a negative value for no quota. If 0, the quota is half of the memory that remains ' +
      'after reserving 256 MiB, limited to between 32 MiB and 2 GiB. The quota alarm clears automatically',
  ],
  ['auto-compaction-mode', 'text', 'periodic', 'automatic compaction mode: periodic or revision'],
  [
    'auto-compaction-retention',
    'text',
    '',
    'how much history to keep, or 0 to keep all history. The storage quota still applies (default: one hour, capped at 64 MiB)',
  ],
  [
    'corrupt-check-time',
    'duration',
    '0s',
    'interval between corruption checks across all members (0s selects the default of one hour)',
  ],
  ['experimental-corrupt-check-time', 'duration', '0s', 'former name of --corrupt-check-time'],
  [
    'experimental-initial-corrupt-check',
    'boolean',
    'false',
    'run a corruption check across all members after startup; this member serves requests during the check',
  ],
  [
    'experimental-compact-hash-check-enabled',
    'boolean',
    'false',
    'run a corruption check across all members at the interval set by --compact-hash-check-time',
  ],
  [
    'compact-hash-check-time',
    'duration',
    '1m',
    'interval between the corruption checks enabled by the CompactHashCheck feature gate. Each check hashes all data, whether or not a compaction has occurred',
  ],
  ['experimental-compact-hash-check-time', 'duration', '1m', 'former name of --compact-hash-check-time'],
  [
    'feature-gates',
    'text',
    '',
    'feature gates to enable or disable (only InitialCorruptCheck and CompactHashCheck have an effect)',
  ],
  [
    'auth-token',
    'text',
    'simple',
    'authentication token type: simple, or jwt,sign-method=…,pub-key=…,priv-key=…,ttl=…',
  ],
  [
    'auth-token-ttl',
    'natural',
    '300',
    'number of seconds after which an unused auth token expires (tokens are valid on all members)',
  ],
  [
    'bcrypt-cost',
    'natural',
    '10',
    'bcrypt cost, from 4 to 16; passwords longer than 72 bytes are hashed with scrypt, which etcd cannot verify',
  ],
  [
    'cert-file',
    'text',
    '',
    'server certificate for client connections; like all TLS files, it is reloaded when it changes',
  ],
  ['key-file', 'text', ''],
  ['client-cert-file', 'text', '', 'client certificate presented to other members when joining over HTTP'],
  ['client-key-file', 'text', ''],
  [
    'trusted-ca-file',
    'text',
    '',
    'trusted CAs for client connections; every client must present a certificate signed by one of them',
  ],
  [
    'client-cert-auth',
    'boolean',
    'false',
    'authenticate clients by their certificate’s common name, including on the JSON gateway',
  ],
  ['client-crl-file', 'text', '', 'certificate revocation list, in PEM or DER format'],
  ['client-cert-allowed-hostname', 'text', ''],
  [
    'auto-tls',
    'boolean',
    'false',
    'encrypt client connections with a self-signed certificate, which clients cannot verify',
  ],
  ['peer-cert-file', 'text', ''],
  ['peer-key-file', 'text', ''],
  ['peer-client-cert-file', 'text', ''],
  ['peer-client-key-file', 'text', ''],
  [
    'peer-trusted-ca-file',
    'text',
    '',
    'trusted CAs for peer connections. Every member needs a certificate from one of these CAs, and any such certificate grants full access',
  ],
  ['peer-client-cert-auth', 'boolean', 'false'],
  ['peer-crl-file', 'text', '', 'certificate revocation list, in PEM or DER format'],
  ['peer-cert-allowed-cn', 'text', ''],
  ['peer-cert-allowed-hostname', 'text', ''],
  ['peer-skip-client-san-verification', 'boolean', 'false'],
  [
    'experimental-peer-skip-client-san-verification',
    'boolean',
    'false',
    'former name of --peer-skip-client-san-verification',
  ],
  [
    'peer-auto-tls',
    'boolean',
    'false',
    'encrypt peer connections with self-signed certificates; peers are not authenticated, so anyone can connect',
  ],
  ['self-signed-cert-validity', 'natural', '1', 'validity of self-signed certificates, in years'],
  ['tls-min-version', 'text', 'TLS1.2', 'minimum TLS version: TLS1.2 or TLS1.3'],
  ['tls-max-version', 'text', '', 'maximum TLS version: TLS1.2 or TLS1.3'],
  ['cipher-suites', 'text', '', 'comma-separated list of TLS cipher suites; insecure suites are rejected'],
  [
    'host-whitelist',
    'text',
    '*',
    'additional host names to accept in the Host header of non-TLS requests; if unset, only browsers are checked',
  ],
  ['cors', 'text', '*', 'origins allowed to make cross-origin requests; if unset, none are allowed'],
  ['max-txn-ops', 'natural', '128', 'maximum number of operations per transaction (up to 16384)'],
  ['max-request-bytes', 'natural', '1572864', 'maximum request size in bytes; cannot be raised above the default'],
  [
    'max-learners',
    'natural',
    '1',
    'maximum number of learners in the cluster (the value configured on the leader applies)',
  ],
  ['experimental-max-learners', 'natural', '1', 'former name of --max-learners'],
  ['watch-progress-notify-interval', 'duration', '10m'],
  ['experimental-watch-progress-notify-interval', 'duration', '10m', 'former name of --watch-progress-notify-interval'],
  [
    'warning-apply-duration',
    'duration',
    '100ms',
    'log a warning if applying a write or executing a read takes longer than this',
  ],
  ['experimental-warning-apply-duration', 'duration', '100ms', 'former name of --warning-apply-duration'],
  ['warning-unary-request-duration', 'duration', '300ms', 'log a warning if a unary request takes longer than this'],
  [
    'experimental-warning-unary-request-duration',
    'duration',
    '300ms',
    'former name of --warning-unary-request-duration',
  ],
  ['log-level', 'text', 'info', 'log level: debug, info, warn, error, panic or fatal (upper or lower case)'],
  ['log-format', 'text', 'json', 'log format: json or console'],
  ['version', 'boolean', 'false'],
];

const NO_DISCOVERY = 'discovery is not supported: name the members in --initial-cluster';

const REFUSED: readonly FlagRow[] = [
  ['unsafe-no-fsync', 'boolean', 'false', 'writes are always synced to disk before they are acknowledged'],
  ['discovery', 'text', '', NO_DISCOVERY],
  ['discovery-endpoints', 'text', '', NO_DISCOVERY],
  ['discovery-token', 'text', '', NO_DISCOVERY],
  ['discovery-srv', 'text', '', NO_DISCOVERY],
  ['discovery-srv-name', 'text', '', NO_DISCOVERY],
  ['proxy', 'text', 'off', 'proxy mode is not supported'],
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
