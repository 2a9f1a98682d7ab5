/**
 * The first cluster version of each feature. Code asks by name, as in `clusterVersion >= SINCE.sessions`.
 *
 * The same numbers are the versions of the protocol between members, and the first byte of a log entry that uses the feature. They are
 * stored and sent, so a released row never changes. wire/versions.ts in @quorate/replica says how to add a version.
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
  /** The expiry of an abandoned lease before its deadline. */
  abandonedLeases: 4,
  /** Inherited permissions on the records of recipes. */
  recipePermissions: 4,
  /** The caller in a request to change the membership. */
  membershipCallers: 4,
  /** Removals that bar a member from rejoining. */
  barredMembers: 4,
  /** The proof of the join token in the handshake. */
  joinTokenProof: 4,
  /** The list of data directories in a hello. */
  directoryMarks: 4,

  /** The frame that updates that list, and `listedAt` in its marks. */
  directoryMarkUpdates: 5,
  /** Dates in the log (DateMark), by which a key's TTL runs while no member does. */
  dateMarks: 5,
  /** Puts that take a slot of a rate limit. */
  slidingWindows: 5,
  /** Commands that may use the reserve above the quota. */
  quotaReserve: 5,
  /** Inherited permissions on the records of queues. */
  queuePermissions: 5,
  /** The frames in which members exchange reports. */
  reports: 5,

  /** The timeline of a continuous backup. */
  continuousBackup: 6,
  /** The dates of revisions, and their entries in the log. */
  revisionDates: 6,
  /** The comparison of the members' states. */
  memberChecks: 6,
  /** The replacement of a member whose state is damaged. */
  repair: 6,
  /** Priorities in elections. */
  priorities: 6,
  /** The permissions `backup` and `monitor`. */
  clusterPermissions: 6,
  /** Password hashes that etcd can check. */
  bcryptHashes: 6,
  /** Reports of a member's traffic. */
  trafficReports: 6,

  /** Client sessions, and the ticket of a command. */
  sessions: 7,
  /** Puts that take a token of a rate limit. */
  tokenBuckets: 7,
  /** Key leases that only the quota limits, at the charge of PACKED_LEASE_BYTES. */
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
