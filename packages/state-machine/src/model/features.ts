/**
 * The first cluster version of each feature. Code asks by name, as in `clusterVersion >= SINCE.sessions`.
 *
 * These numbers are also the versions of the protocol between members, and the first byte of a log entry that uses the
 * feature. They are stored and sent, so a released row never changes.
 * packages/transport/src/wire/versions.ts says how to add a version.
 */
export const SINCE = {
  /** The operation `raise-revision`. */
  raiseRevision: 2,

  /** Users and roles, and the author of a command. */
  users: 3,
  /** Puts with a computed value or a TTL. */
  putUpdates: 3,
  /** Extra time on top of the TTL when a lease is renewed. */
  renewalSlack: 3,

  /** The replacement of the key that signs tokens. */
  keyRotation: 4,
  /** The user of a lease. */
  leaseUsers: 4,
  /** Early expiry of a key TTL's lease that has lost all its keys. */
  abandonedLeases: 4,
  /**
   * The internal keys of rate limits, schedules and `once` inherit permissions from the user's keys
   * (auth/recipe-keys.ts).
   */
  recipePermissions: 4,
  /** Removals that bar a member from rejoining. */
  barredMembers: 4,

  /** Wall-clock time in the log (DateMark), so that a key's TTL also runs while the cluster is down. */
  dateMarks: 5,
  /** Puts that check a sliding-window rate limit. */
  slidingWindows: 5,
  /** Commands that may use the reserve above the quota. */
  quotaReserve: 5,
  /** The internal keys of queues inherit permissions from the user's keys. */
  queuePermissions: 5,

  /** Continuous backup and its timeline (the cluster's history in that backup). */
  continuousBackup: 6,
  /** The wall-clock times of revisions, and the log entries that record them. */
  revisionDates: 6,
  /** The comparison of the members' states. */
  memberChecks: 6,
  /** The permissions `backup` and `monitor`. */
  clusterPermissions: 6,

  /** Client sessions, and the request id of a command. */
  sessions: 7,
  /** Puts that check a token-bucket rate limit. */
  tokenBuckets: 7,
  /** Leases of key TTLs no longer count towards LEASES_MAX, and take only PACKED_LEASE_BYTES of the quota. */
  lightKeyLeases: 7,
  /** The limit on the keys that applying one transaction scans. */
  scanLimit: 7,
  /** The stored record of each `--force-new-cluster`. */
  forceRecords: 7,
  /** The published generation of a `file://` backup's directory. */
  backupGenerations: 7,

  /** One lease for the keys that a transaction puts with one TTL, even if they have had leases of their own. */
  sharedKeyLeases: 8,

  /** Increments with bounds. */
  boundedIncrements: 9,
} as const;

/** The version of a newly created cluster, which has none of these features. */
export const INITIAL_CLUSTER_VERSION = 1;
/** The highest version that this release knows. */
export const LATEST_CLUSTER_VERSION: number = Math.max(...Object.values(SINCE));
