/** The options of open(): units, defaults and checks. */

import type { BackupOptions, BucketOptions } from '@quorate/backup/options';
import {
  HEARTBEATS_PER_ELECTION_MIN,
  PRIORITY_RANGE,
  restoreProblem,
  TICKS_PER_HEARTBEAT_MIN,
  tickMsOf,
  timingProblems,
} from '@quorate/common/start-rules';
import type { TlsOptions, Trace } from '@quorate/io';
import { CIPHER_SUITES } from '@quorate/io';
import { CHECK_INTERVAL_MS, LEARNERS_MAX, type QuotaOptions, SNAPSHOT_LOG_BYTES_MIN } from '@quorate/replica';
import type { Validity } from '@quorate/runtime/tls-files';
import type { Check, FieldChecks } from '@quorate/store/arguments';
import { checks } from '@quorate/store/arguments';
import { invalid } from '@quorate/store/common';
import { parseAddress } from '@quorate/transport/tcp';
import { ADDRESS_CHARS_MAX, VERSIONS } from '@quorate/transport/wire';
import { SEGMENT_BYTES_DEFAULT } from '@quorate/wal';
import type { JoinRequest, JoinResult, MemberAddress } from '../interface/api.js';
import { type AuthOptions, authOptions } from './auth-options.js';
import { backupOptions, bucketOptions } from './backup-options.js';
import { memberName, publishedAddress, publishedUrls } from './kinds.js';
import { LIVE_OPTIONS, type LiveOptions, storeLimitsOf } from './live-options.js';
import { REPAIR_DEFAULTS, REPAIR_OPTIONS, type RepairTuning } from './repair-options.js';
import { type StaticCluster, staticCluster } from './static-cluster.js';

export interface PeerOptions {
  /** host:port where this member listens for other members; port 0 takes a free one. */
  readonly listen: string;
  /** host:port at which other members reach this one; default: the address of `listen`. */
  readonly advertise?: string | undefined;
  /** More addresses to listen on. */
  readonly alsoListen?: readonly string[] | undefined;
  /** Whether the port behaves as etcd's: it may be open, and a peer's https URL forbids plain TCP. @internal */
  readonly isLikeEtcd?: boolean;
  /**
   * Secret of all members, at least 16 characters. Members without certificates prove it to each other on every
   * connection.
   */
  readonly token?: string | undefined;
  /**
   * Whether other members must prove `token`. Use `optional` while a running cluster gets a new token. Default:
   * `required`.
   */
  readonly tokenProof?: 'required' | 'optional' | undefined;
  /**
   * Allows a port beyond loopback without `token` or `tls.caFile`, in a cluster without users. Anybody who reaches the
   * port can then read and write all keys. Default false.
   */
  readonly trustedNetwork?: boolean | undefined;
}

/** Return value of the `join` callback when no cluster exists yet. */
export interface NewCluster {
  /**
   * The cluster to create: `alone` for a single-member cluster, or a static member list in the format of open()'s
   * `cluster` option.
   */
  readonly found: 'alone' | StaticCluster;
}

/** Options of open() that have a default. */
export interface Tuning extends RepairTuning {
  /** Member name, unique within the cluster and stored in the data directory. Default 'default'. */
  readonly name: string;
  /**
   * Limit on learners: adding a learner by its peer URLs fails if the cluster already has this many. Only the leader's
   * setting applies. Default 1.
   */
  readonly learnersMax: number;
  /** Milliseconds between the leader's heartbeats. Default 100. */
  readonly heartbeatMs: number;
  /**
   * Election timeout in milliseconds. A follower starts an election after hearing nothing from a leader for this long,
   * plus a jitter of up to about a third. Default 500; must be at least 5 heartbeats, so that one lost heartbeat does
   * not trigger an election. Followers do not wait if the leader's connections have closed and its port refuses new
   * ones.
   */
  readonly electionMs: number;
  /** Milliseconds after which a request without a response fails. Default 20,000. */
  readonly requestTimeoutMs: number;
  /**
   * How the leader confirms that it is still the leader before serving a read.
   * - `safe` (default): the leader asks a quorum, once per batch of reads.
   * - `lease`: the leader relies on its lease. All members' clocks must then run at nearly the same rate.
   *   A dead leader is replaced only after the election timeout.
   *
   * In `lease` mode, a leader may serve stale data after its machine was suspended, because suspension stops the clock.
   */
  readonly reads: 'safe' | 'lease';
  /**
   * Election priority, from 0 to 255. Default 100. A leader hands over to a voter with a higher priority once that
   * voter has kept up for 20 election timeouts. Give 1 to a member that should lead only if no other can. With 0, a
   * member starts no election when the leader fails, even if only this member could win.
   */
  readonly priority: number;
  /**
   * Memory quota in bytes for keys, values and history.
   *
   * Once the quota is exceeded, writes that add data fail with `no-space` until 10% of the quota is free. Deletes,
   * compactions, lease renewals and lease revocations are always allowed.
   *
   * Keys and leases have a second limit: about half of the JavaScript heap.
   *
   * Special values:
   * - A negative value disables both limits.
   * - 0 selects the default: (memory of the machine or container - 256 MiB) / 2, but at least 32 MiB and at most 2 GiB.
   */
  readonly quotaBytes: number;
  /**
   * Limit on the leases of each user who lacks the role root. Keys with `ttlMs` do not count. Only the leader's setting
   * applies. Default: 100,000, or as many as fit into an eighth of the quota, whichever is less.
   */
  readonly userLeasesMax: number;
  /**
   * Mode of automatic compaction.
   * - `periodic` (default): keeps history for the time given in `historyRetentionMs`.
   * - `revision`: keeps the number of revisions given in `historyRetentionRevisions`.
   * - `off`: keeps history regardless of its age.
   *
   * In every mode, including `off`, history is compacted when it exceeds the memory limit `historyBytesMax`. While a
   * slow watch still needs the history, that limit is quadrupled, up to half of the quota that live data leaves free.
   */
  readonly historyMode: 'periodic' | 'revision' | 'off';
  /**
   * How long history is kept in `periodic` mode, in milliseconds. Default one hour. For comparison, Kubernetes compacts
   * every 5 minutes.
   */
  readonly historyRetentionMs: number;
  /** Number of revisions to keep when `historyMode` is `revision`. Default 1,000. */
  readonly historyRetentionRevisions: number;
  /**
   * Memory limit for history in bytes, whatever the `historyMode`. Default: 64 MiB or a quarter of `quotaBytes`,
   * whichever is smaller.
   */
  readonly historyBytesMax: number;
  /**
   * Minimum growth of the log between regular snapshots, in bytes. Default 32 MiB. A snapshot may come earlier if it
   * spares a restart an eighth of this, and at least 4 MiB.
   */
  readonly snapshotLogBytesMin: number;
  /** Rate limit for sending snapshots to other members, in bytes per second. Default 256 MiB. */
  readonly snapshotBytesPerSecondMax: number;
  /**
   * Milliseconds between comparisons of all members' states. Only the leader's setting applies. With 0, members are
   * compared only by `cluster.check()`, around snapshots that are sent, and after a repair. Default one hour.
   */
  readonly checkIntervalMs: number;
  /**
   * Whether this member asks for a comparison as soon as it has caught up after its start. It serves clients meanwhile.
   * Default false.
   */
  readonly checkAtStart: boolean;
  /** Size of each log segment file, in bytes. Default 64 MiB. */
  readonly segmentBytes: number;
  /**
   * Whether the main thread may wait for the disk.
   * - `brief` (default): the main thread does small log writes itself, as long as the disk is fast and at most one
   *   request is in flight.
   * - `never`: other threads do all writes.
   *
   * The default saves a thread switch, but lets a hung disk block the main thread.
   */
  readonly awaitDisk: 'brief' | 'never';
  /**
   * Milliseconds after which an operation on the data directory counts as hanging: `trace` gets `disk-hangs`. Default
   * 10,000.
   */
  readonly diskTimeoutMs: number;
  /**
   * Upper limit for the cluster version while this member is in the cluster. Default: the highest version that this
   * release supports.
   *
   * Set this option during an upgrade to keep a rollback possible. Once the cluster version has risen, members cannot
   * return to the older release.
   */
  readonly clusterVersionMax: number;
}

type OptionalTuning = { readonly [Name in keyof Tuning]?: Tuning[Name] | undefined };

export interface OpenOptions extends OptionalTuning {
  /** The member's data directory. Created if missing, and locked while the member is open. */
  readonly dir: string;
  /**
   * Addresses for traffic between members. If omitted, the member runs as a single-member cluster and opens no port.
   */
  readonly peer?: PeerOptions | undefined;
  /**
   * Encrypts the connections between members. With `caFile`, only members with a certificate signed by that CA are
   * accepted. Use a dedicated CA, because any certificate that it signs gives full access to the cluster.
   */
  readonly tls?: TlsOptions | undefined;
  /**
   * Users and roles that the cluster must have. open() waits for a quorum, then adds the missing users, roles and
   * grants. It also updates changed passwords and enables authentication. It revokes what an earlier `auth` has
   * declared and this one does not.
   */
  readonly auth?: AuthOptions | undefined;
  /**
   * Uploads every write to S3 or a directory, so that any revision of the last days can be restored. A data directory
   * that has had a backup opens only with this option, and `'none'` opens it without uploads.
   */
  readonly backup?: BackupOptions | 'none' | undefined;
  /** See BucketStoreOptions. `dir` is then a temporary directory. @internal */
  readonly bucket?: BucketOptions | undefined;
  /**
   * What members do that would bootstrap a new cluster although `backup` holds a backup. By default, open() rejects.
   * `if-empty` restores the latest state, and `required` also waits while there is no backup, so use it after the first
   * start. `never` starts empty, and is the only value that does not wait while the bucket cannot be read. Give all
   * members the same value.
   */
  readonly restore?: 'never' | 'if-empty' | 'required' | undefined;
  /** host:port of the HTTP interface, published to other members. */
  readonly clientAddress?: string | undefined;
  /** URLs published to clients, such as `http://10.0.0.1:2379`; default: the URL of `clientAddress`. */
  readonly clientUrls?: readonly string[] | undefined;
  /**
   * The fixed member list of this member's cluster. Requires `peer` and cannot be combined with `join`.
   *
   * Other members connect to the peer URLs in this list, not to the addresses in `peer`.
   *
   * If the data directory is empty, open() waits until this member has either created the cluster with the others or
   * joined the cluster.
   */
  readonly cluster?: StaticCluster | undefined;
  /**
   * Disaster recovery: permanently removes all other members from the cluster, while this member keeps its data. Every
   * entry in this member's log counts as committed. Has no effect if the data directory is empty.
   */
  readonly forceNewCluster?: boolean | undefined;
  /** Cancels open() while it is waiting for other members, or for the backup. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Callback that finds a cluster when the data directory is empty. Without the callback, the member creates a new
   * cluster. The callback returns one of these values:
   * - The result of calling `cluster.join(request)` on an existing member.
   * - A NewCluster, to create that cluster. If its members cannot reach each other within ten seconds, the callback
   *   runs again.
   * - undefined, to create a cluster after a short wait.
   *
   * The short wait guards against creating a second cluster. If an existing cluster connects during the wait, that
   * cluster has already added this member, and open() fails.
   */
  readonly join?: ((request: JoinRequest) => Promise<JoinResult | NewCluster | undefined>) | undefined;
  /**
   * Awaited before the member creates or restores a cluster. If it creates one alone, `findCaller` listens for a
   * cluster that dials it. By default, open() fails if there is one. @internal
   */
  readonly beforeBootstrap?: (
    findCaller: () => Promise<{ readonly clusterId: number } | undefined>,
    isAlone: boolean,
    mayRestore: boolean,
  ) => Promise<void>;
  /**
   * Returns the current addresses of the cluster's members. Called periodically while this member has no leader.
   * Needed when two members change address at the same time, because neither can then notify the other.
   */
  readonly locate?: ((clusterId: number) => Promise<readonly MemberAddress[]>) | undefined;
  /** Receives operational events, for example for logging. */
  readonly trace?: Trace | undefined;
  /**
   * Receives errors thrown by callbacks that were passed to `member.executor`. The member keeps running, but the
   * affected client may get no response. By default the error becomes an uncaught exception. @internal
   */
  readonly onFault?: ((error: unknown) => void) | undefined;
}

const KiB = 1024;
const MiB = 1024 * KiB;

const DEFAULTS: Omit<Tuning, 'historyBytesMax' | 'userLeasesMax'> = {
  ...REPAIR_DEFAULTS,
  name: 'default',
  learnersMax: LEARNERS_MAX,
  heartbeatMs: 100,
  electionMs: 500,
  requestTimeoutMs: 20_000,
  reads: 'safe',
  priority: 100,
  quotaBytes: 0,
  historyMode: 'periodic',
  historyRetentionMs: 3_600_000,
  historyRetentionRevisions: 1_000,
  snapshotLogBytesMin: SNAPSHOT_LOG_BYTES_MIN,
  snapshotBytesPerSecondMax: 256 * MiB,
  checkIntervalMs: CHECK_INTERVAL_MS,
  checkAtStart: false,
  segmentBytes: SEGMENT_BYTES_DEFAULT,
  awaitDisk: 'brief',
  diskTimeoutMs: 10_000,
  clusterVersionMax: VERSIONS.highest,
};

/** Callbacks that a server or a shared directory adds to the options. They are not part of the public API. */
export interface HostCallbacks {
  /** Whether a directory that is removed now is meant to be gone, so that the member rescues nothing. */
  readonly skipsRescue?: () => boolean;
  /** Whether another process waits to take the directory over, so that close() leaves overdue work to it. */
  readonly hasSuccessor?: () => boolean;
  /** The validity of the certificates of the server's client port, for the status. */
  readonly clientCertificate?: () => Validity | undefined;
}

/** Validated options with defaults filled in, plus the timeouts converted to Raft ticks. */
export interface MemberSettings
  extends HostCallbacks,
    Omit<OpenOptions, keyof Tuning>,
    Tuning,
    Omit<QuotaOptions, keyof Tuning> {
  /** The options that configure() can change, as they were given, without the defaults that depend on the quota. */
  readonly live: LiveOptions;
  /** True if the store lives in a bucket. `backup` then names that bucket. */
  readonly isInBucket: boolean;
  readonly tickMs: number;
  readonly heartbeatTicks: number;
  readonly electionTicks: number;
  readonly requestTimeoutTicks: number;
}

export function restoresBackup({ restore }: Pick<OpenOptions, 'restore'>): boolean {
  return restore === 'if-empty' || restore === 'required';
}

/**
 * Validates the options of open() and fills in the defaults. Throws a StoreError `invalid-argument` that names the
 * wrong option, its value and what is allowed.
 */
export function memberSettings(given: OpenOptions): MemberSettings {
  // The check drops the options that are undefined, so they cannot replace a default.
  const checked = openOptions(given) as Omit<OpenOptions, keyof Tuning> & Partial<Tuning>;
  const { bucket, restore = 'if-empty' } = checked;
  const options = { ...DEFAULTS, ...checked, ...(bucket && { backup: bucket, restore }) };
  const { heartbeatMs, electionMs, requestTimeoutMs, quotaBytes, userLeasesMax, historyBytesMax } = options;

  const problem =
    (typeof options.backup === 'object'
      ? undefined
      : restoreProblem(['restore', options.restore], 'the "backup" option')) ??
    timingProblems(['heartbeatMs', heartbeatMs], ['electionMs', electionMs], ['requestTimeoutMs', requestTimeoutMs])[0];
  if (problem !== undefined) throw invalid(problem);

  const tickMs = tickMsOf(heartbeatMs);
  return {
    ...options,
    ...storeLimitsOf(options),
    live: { quotaBytes, userLeasesMax, historyBytesMax },
    isInBucket: bucket !== undefined,
    tickMs,
    heartbeatTicks: Math.round(heartbeatMs / tickMs),
    electionTicks: Math.round(electionMs / tickMs),
    requestTimeoutTicks: Math.ceil(requestTimeoutMs / tickMs),
  };
}

export const directoryPath: Check<string> = checks.kind(
  'a directory path',
  (value) => typeof value === 'string' && value !== '' && !value.includes('\0'),
);

/** Builds a validator for a host:port address. Port 0 is allowed only for listening. */
function address(portMin: 0 | 1): Check<string> {
  const allowed = `host:port or [IPv6 address]:port with a port from ${portMin} to 65535, of at most ${ADDRESS_CHARS_MAX} characters`;
  return checks.kind(allowed, (value) => typeof value === 'string' && isAddress(value, portMin));
}

function isAddress(value: string, portMin: 0 | 1): boolean {
  try {
    parseAddress(portMin === 0 ? value.replace(/:0$/, ':1') : value);
    return value.length <= ADDRESS_CHARS_MAX;
  } catch {
    return false;
  }
}

export const segmentBytes: Check<number> = checks.integer(64 * KiB, 1024 * MiB);

/** Checks a token without showing it in the error. */
const peerToken: Check<string> = (name, value) => {
  if (typeof value === 'string' && value.length >= 16) return value;
  throw invalid(`${name} must be a string of at least 16 characters`);
};

const PEER_CHECKS: FieldChecks<PeerOptions> = {
  listen: address(0),
  advertise: checks.optional(address(1)),
  alsoListen: checks.optional(checks.listOf(address(1), 'a list of host:port')),
  isLikeEtcd: checks.optional(checks.flag),
  token: checks.optional(peerToken),
  tokenProof: checks.optional(checks.oneOf('required', 'optional')),
  trustedNetwork: checks.optional(checks.flag),
};

const tlsVersion: Check<'TLSv1.2' | 'TLSv1.3'> = checks.oneOf('TLSv1.2', 'TLSv1.3');

const file: Check<string> = checks.kind(
  'a file path',
  (value) => typeof value === 'string' && value !== '' && !value.includes('\0'),
);

const TLS_CHECKS: FieldChecks<TlsOptions> = {
  certFile: file,
  keyFile: file,
  clientCertFile: checks.optional(file),
  clientKeyFile: checks.optional(file),
  caFile: checks.optional(file),
  requireCertificate: checks.optional(checks.flag),
  crlFile: checks.optional(file),
  optionalCrlFile: checks.optional(file),
  allowedNames: checks.optional(checks.listOf(checks.text, 'a list of common names')),
  allowedHosts: checks.optional(checks.listOf(checks.text, 'a list of host names')),
  checkSource: checks.optional(checks.flag),
  verifyServers: checks.optional(checks.flag),
  minVersion: checks.optional(tlsVersion),
  maxVersion: checks.optional(tlsVersion),
  cipherSuites: checks.optional(checks.listOf(checks.oneOf(...CIPHER_SUITES), 'a list of cipher suites')),
  plain: checks.optional(checks.oneOf('refused', 'allowed')),
  plainAt: checks.optional(checks.listOf(address(1), 'a list of host:port')),
};

const OPEN_CHECKS: FieldChecks<OpenOptions & HostCallbacks> = {
  dir: directoryPath,
  name: checks.optional(memberName),
  peer: checks.optional(checks.record(PEER_CHECKS)),
  tls: checks.optional(checks.record(TLS_CHECKS)),
  auth: checks.optional(authOptions),
  backup: checks.optional(backupOptions),
  bucket: checks.optional(bucketOptions),
  restore: checks.optional(checks.oneOf('never', 'if-empty', 'required')),
  clientAddress: checks.optional(publishedAddress),
  clientUrls: checks.optional(publishedUrls),
  cluster: checks.optional(staticCluster),
  forceNewCluster: checks.optional(checks.flag),
  ...REPAIR_OPTIONS,
  learnersMax: checks.optional(checks.integer(0, 1_000)),
  signal: checks.optional(checks.signal),
  join: checks.optional(checks.callback()),
  beforeBootstrap: checks.optional(checks.callback()),
  clientCertificate: checks.optional(checks.callback()),
  hasSuccessor: checks.optional(checks.callback()),
  skipsRescue: checks.optional(checks.callback()),
  locate: checks.optional(checks.callback()),
  heartbeatMs: checks.optional(checks.integer(TICKS_PER_HEARTBEAT_MIN, 60_000)),
  electionMs: checks.optional(checks.integer(HEARTBEATS_PER_ELECTION_MIN * TICKS_PER_HEARTBEAT_MIN, 600_000)),
  requestTimeoutMs: checks.optional(checks.integer(1, 3_600_000)),
  reads: checks.optional(checks.oneOf('safe', 'lease')),
  priority: checks.optional(checks.integer(...PRIORITY_RANGE)),
  ...LIVE_OPTIONS,
  historyMode: checks.optional(checks.oneOf('periodic', 'revision', 'off')),
  historyRetentionMs: checks.optional(checks.integer(1)),
  historyRetentionRevisions: checks.optional(checks.integer(0)),
  snapshotLogBytesMin: checks.optional(checks.integer(1)),
  snapshotBytesPerSecondMax: checks.optional(checks.integer(64 * KiB)),
  checkIntervalMs: checks.optional(checks.integer(0)),
  checkAtStart: checks.optional(checks.flag),
  segmentBytes: checks.optional(segmentBytes),
  awaitDisk: checks.optional(checks.oneOf('brief', 'never')),
  diskTimeoutMs: checks.optional(checks.integer(100, 3_600_000)),
  clusterVersionMax: checks.optional(checks.integer(VERSIONS.lowest, VERSIONS.highest)),
  trace: checks.optional(
    checks.kind('an object with an event() method', (value) => typeof (value as Trace | null)?.event === 'function'),
  ),
  onFault: checks.optional(checks.callback()),
};

const checkFields = checks.record(OPEN_CHECKS);

/**
 * Validates the options of open() one by one, but not against each other, and returns a copy. Throws the same errors as
 * memberSettings().
 */
export function openOptions(given: OpenOptions | undefined): OpenOptions {
  return checkFields('', given ?? {});
}
