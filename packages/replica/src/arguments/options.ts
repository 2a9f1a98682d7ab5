/** The options of open(): units, defaults and checks. */
import { parseAddress } from '../adapters/tcp-sockets.js';
import { CIPHER_SUITES } from '../adapters/tls-ciphers.js';
import type { TlsOptions } from '../adapters/tls-options.js';
import type { JoinRequest, JoinResult, MemberPlace } from '../api/api.js';
import { LEARNERS_MAX, SNAPSHOT_LOG_BYTES_MIN } from '../replica/common/limits.js';
import type { QuotaOptions } from '../replica/common/options.js';
import type { Trace } from '../seams/index.js';
import { SEGMENT_BYTES_DEFAULT } from '../wal/log.js';
import { VERSIONS } from '../wire/versions.js';
import { type AuthOptions, authOptions } from './auth-options.js';
import {
  type Check,
  callback,
  flag,
  integer,
  kind,
  listOf,
  memberName,
  oneOf,
  optional,
  record,
  type Shape,
  signal,
  text,
  urls,
} from './kinds.js';
import { historyBytesWithin, memoryThere, quotaOptions } from './memory-quota.js';
import { type StaticCluster, staticCluster } from './static-cluster.js';

export interface PeerOptions {
  /** host:port where this member listens for other members; port 0 takes a free one. */
  readonly listen: string;
  /** host:port at which other members reach this one; default: the address of `listen`. */
  readonly advertise?: string;
  /** More addresses to listen on. */
  readonly alsoListen?: readonly string[];
}

/** Answer of `join` when there is no cluster yet. */
export interface NewCluster {
  /** `alone` founds a cluster of one. A static cluster is founded together with its other members, as with the option `cluster`. */
  readonly found: 'alone' | StaticCluster;
}

/** Options of open() that have a default. */
export interface Tuning {
  /** Name of the member, unique in its cluster and kept by its folder. Default 'default'. */
  readonly name: string;
  /** Largest number of learners that may be added by their URLs; the leader's setting counts. Default 1. */
  readonly learnersMax: number;
  /** Milliseconds between the leader's heartbeats. Default 100. */
  readonly heartbeatMs: number;
  /**
   * Election timeout in milliseconds. A follower starts an election after hearing nothing from a leader for this long, plus a jitter of up
   * to about a third. Default 500; must be at least 5 heartbeats, so that one lost heartbeat does not trigger an election.
   */
  readonly electionMs: number;
  /** Milliseconds after which a request without an answer fails. Default 20,000. */
  readonly requestTimeoutMs: number;
  /**
   * `safe` (default) confirms each batch of reads with a quorum. `lease` trusts the leader's lease, which is right only while the clocks of all
   * members advance at nearly the same rate. The clock of a machine that sleeps stands still: after the sleep, a leader may answer with old data.
   */
  readonly reads: 'safe' | 'lease';
  /** Election priority up to 255; with 0 the member never starts an election by itself. Default 100. */
  readonly priority: number;
  /**
   * Bytes of memory that keys, values and history may need. Beyond it, writes that add data are refused as `no-space` until a tenth is free;
   * deletes, compactions, and renewals and revocations of leases always pass.
   *
   * Default (also for 0): half of the memory of the machine or container after 256 MiB are set aside, and at most 2 GiB. Negative: no quota.
   * With a quota, keys and leases may also need at most about half of the JavaScript heap.
   */
  readonly quotaBytes: number;
  /**
   * Automatic compaction mode: `periodic` (default) keeps `historyRetentionMs`, `revision` keeps the last
   * `historyRetentionRevisions`, `off` keeps everything.
   *
   * `historyBytesMax` limits all three. History that a slow watch still needs may take four times that.
   */
  readonly historyMode: 'periodic' | 'revision' | 'off';
  /** Age in milliseconds of the history that `periodic` keeps. Default one hour; a Kubernetes API server itself compacts every 5 minutes. */
  readonly historyRetentionMs: number;
  /** Number of revisions that `revision` keeps. Default 1,000. */
  readonly historyRetentionRevisions: number;
  /** Memory limit for history in bytes, in every mode. Default: 64 MiB or a quarter of the quota, whichever is smaller. */
  readonly historyBytesMax: number;
  /** Minimum growth of the log between snapshots, in bytes. Default 32 MiB. */
  readonly snapshotLogBytesMin: number;
  /** Rate limit for sending snapshots to other members, in bytes per second. Default 128 MiB. */
  readonly snapshotBytesPerSecondMax: number;
  /** Bytes of one log file. Default 64 MiB. */
  readonly segmentBytes: number;
  /**
   * `brief` (default) lets the main thread write short pieces of the log itself while the disk is quick and at most one request is in progress.
   * That saves a switch of threads, but a disk that then hangs also stops the main thread.
   *
   * `never` leaves all writes to other threads.
   */
  readonly awaitDisk: 'brief' | 'never';
  /**
   * Caps the cluster version while this member is in the cluster. Members can be downgraded as long as the cluster version has not risen.
   * Default: the highest version that this release supports.
   */
  readonly clusterVersionMax: number;
}

export interface OpenOptions extends Partial<Tuning> {
  /** Data folder of this member alone; made if it does not exist, and locked while the member is open. */
  readonly dir: string;
  /** Addresses for other members. Without them the member is a cluster of its own and opens no port. */
  readonly peer?: PeerOptions;
  /**
   * Encrypts the connections between members. With `caFile`, only members with a certificate of that CA are accepted. Use a dedicated CA,
   * since every certificate that it signs has full access.
   */
  readonly tls?: TlsOptions;
  /**
   * Users and roles that the cluster must have. open() waits for a quorum, adds what is missing, sets passwords that differ and enables
   * authentication; it removes nothing.
   */
  readonly auth?: AuthOptions;
  /** host:port of the HTTP interface, published to other members. */
  readonly clientAddress?: string;
  /** URLs published to clients, such as `http://10.0.0.1:2379`; default: the URL of `clientAddress`. */
  readonly clientUrls?: readonly string[];
  /**
   * Static cluster that this member belongs to; needs `peer` and excludes `join`. With a fresh folder, open() founds it with the other members,
   * or joins it, before it resolves. Other members use the peer URLs of this list instead of the addresses in `peer`.
   */
  readonly cluster?: StaticCluster;
  /**
   * Disaster recovery: makes this member the only one of its cluster and keeps its data. All other members are removed for good, and every
   * entry in this folder's log counts as committed. No effect with a fresh folder.
   */
  readonly forceNewCluster?: boolean;
  /** Ends an open() that waits for other members. */
  readonly signal?: AbortSignal;
  /**
   * Finds a cluster for a member with a fresh folder: call `cluster.join(request)` on one of its members and return the result. It is called
   * again if the founding members of a new cluster have not met within ten seconds.
   *
   * Return `{ found }` to found a cluster, as a fresh folder does without `join`. Returning undefined does the same after a short wait, but
   * open() fails if a cluster that has already added this member connects meanwhile.
   */
  readonly join?: (request: JoinRequest) => Promise<JoinResult | NewCluster | undefined>;
  /**
   * Returns the current addresses of the cluster's members; called now and then while this member finds no leader. Members announce a new
   * address to each other, but two that move at the same time cannot.
   */
  readonly locate?: (clusterId: number) => Promise<readonly MemberPlace[]>;
  /** Receives the events that an operator may want to know of. */
  readonly trace?: Trace;
  /**
   * Receives errors thrown by callbacks that were passed to `member.door`. The member goes on, but the client of that callback may get no
   * answer. By default the error becomes an uncaught exception.
   */
  readonly onFault?: (error: unknown) => void;
}

const KiB = 1024;
const MiB = 1024 * KiB;

const DEFAULTS: Omit<Tuning, 'historyBytesMax'> = {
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
  snapshotBytesPerSecondMax: 128 * MiB,
  segmentBytes: SEGMENT_BYTES_DEFAULT,
  awaitDisk: 'brief',
  clusterVersionMax: VERSIONS.highest,
};

/** Smallest number of ticks per heartbeat. Election timeouts are whole ticks, so more ticks spread elections better. */
const TICKS_PER_HEARTBEAT_MIN = 5;

/** All options, checked and with their defaults, and the times in ticks of the Raft core. */
export interface MemberSettings extends Omit<OpenOptions, keyof Tuning>, Tuning, QuotaOptions {
  readonly tickMs: number;
  readonly heartbeatTicks: number;
  readonly electionTicks: number;
  readonly requestTimeoutTicks: number;
}

/** Throws a QuorateError `invalid-argument` that names the option, its value and what is allowed. */
export function memberSettings(given: OpenOptions): MemberSettings {
  const options = { ...DEFAULTS, ...openOptions(given) };
  const { heartbeatMs, electionMs, requestTimeoutMs } = options;
  integer(5 * heartbeatMs, 600_000)('electionMs', electionMs);
  // Timers drop fractions of a millisecond, so a tick of whole milliseconds keeps the times right.
  const tickMs = Math.floor(heartbeatMs / TICKS_PER_HEARTBEAT_MIN);
  integer(tickMs, 3_600_000)('requestTimeoutMs', requestTimeoutMs);
  const quota = quotaOptions(options.quotaBytes, memoryThere());
  return {
    historyBytesMax: historyBytesWithin(quota.quotaBytes),
    ...options,
    ...quota,
    tickMs,
    heartbeatTicks: Math.round(heartbeatMs / tickMs),
    electionTicks: Math.round(electionMs / tickMs),
    requestTimeoutTicks: Math.ceil(requestTimeoutMs / tickMs),
  };
}

export const folder: Check<string> = kind(
  'the path of a folder',
  (value) => typeof value === 'string' && value !== '' && !value.includes('\0'),
);

/** Checks for host:port. Port 0 is allowed only for listening. */
function address(portMin: 0 | 1): Check<string> {
  const allowed = `host:port or [IPv6 address]:port with a port from ${portMin} to 65535`;
  return kind(allowed, (value) => typeof value === 'string' && isAddress(value, portMin));
}

function isAddress(value: string, portMin: 0 | 1): boolean {
  try {
    parseAddress(portMin === 0 ? value.replace(/:0$/, ':1') : value);
    return true;
  } catch {
    return false;
  }
}

export const segmentBytes: Check<number> = integer(64 * KiB, 1024 * MiB);

const PEER: Shape<PeerOptions> = {
  listen: address(0),
  advertise: optional(address(1)),
  alsoListen: optional(listOf(address(1), 'a list of host:port')),
};

const tlsVersion: Check<'TLSv1.2' | 'TLSv1.3'> = oneOf('TLSv1.2', 'TLSv1.3');

const file: Check<string> = kind(
  'the path of a file',
  (value) => typeof value === 'string' && value !== '' && !value.includes('\0'),
);

const TLS: Shape<TlsOptions> = {
  certFile: file,
  keyFile: file,
  clientCertFile: optional(file),
  clientKeyFile: optional(file),
  caFile: optional(file),
  requireCertificate: optional(flag),
  crlFile: optional(file),
  allowedNames: optional(listOf(text, 'a list of common names')),
  allowedHosts: optional(listOf(text, 'a list of host names')),
  checkSource: optional(flag),
  verifyServers: optional(flag),
  minVersion: optional(tlsVersion),
  maxVersion: optional(tlsVersion),
  cipherSuites: optional(listOf(oneOf(...CIPHER_SUITES), 'a list of cipher suites')),
  plain: optional(oneOf('refused', 'allowed')),
};

const OPEN: Shape<OpenOptions> = {
  dir: folder,
  name: optional(memberName),
  peer: optional(record(PEER)),
  tls: optional(record(TLS)),
  auth: optional(authOptions),
  clientAddress: optional(text),
  clientUrls: optional(urls),
  cluster: optional(staticCluster),
  forceNewCluster: optional(flag),
  learnersMax: optional(integer(0, 1_000)),
  signal: optional(signal),
  join: optional(callback()),
  locate: optional(callback()),
  heartbeatMs: optional(integer(TICKS_PER_HEARTBEAT_MIN, 60_000)),
  electionMs: optional(integer(5 * TICKS_PER_HEARTBEAT_MIN, 600_000)),
  requestTimeoutMs: optional(integer(1, 3_600_000)),
  reads: optional(oneOf('safe', 'lease')),
  priority: optional(integer(0, 255)),
  quotaBytes: optional(integer(Number.MIN_SAFE_INTEGER)),
  historyMode: optional(oneOf('periodic', 'revision', 'off')),
  historyRetentionMs: optional(integer(1)),
  historyRetentionRevisions: optional(integer(0)),
  historyBytesMax: optional(integer(0)),
  snapshotLogBytesMin: optional(integer(1)),
  snapshotBytesPerSecondMax: optional(integer(64 * KiB)),
  segmentBytes: optional(segmentBytes),
  awaitDisk: optional(oneOf('brief', 'never')),
  clusterVersionMax: optional(integer(VERSIONS.lowest, VERSIONS.highest)),
  trace: optional(
    kind('an object with a function event', (value) => typeof (value as Trace | null)?.event === 'function'),
  ),
  onFault: optional(callback()),
};

const checked = record(OPEN);

/** Checks each option by itself and returns a copy. Throws like memberSettings(). */
export function openOptions(given: OpenOptions | undefined): OpenOptions {
  return checked('', given ?? {});
}
