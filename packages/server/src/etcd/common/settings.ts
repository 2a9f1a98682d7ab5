/** Settings for the etcd services. */

export interface EtcdSettings {
  /** Maximum number of operations in a transaction [E10], at most TXN_OPERATIONS_CEILING. */
  readonly txnOperationsMax: number;
  /** Largest request that may go into the log, in bytes [E15]. */
  readonly requestBytesMax: number;
  /** The election timeout in milliseconds. The minimum lease TTL is 1.5 times this timeout [E27]. */
  readonly electionMs: number;
  /** Milliseconds between progress notifications for idle watches that set `progress_notify` [E23]. */
  readonly progressIntervalMs: number;
  /** False skips etcd's extra checks of a change of membership. Default true. */
  readonly isStrict?: boolean;
  /** Whether the member has no peer port, so that no other member may be added. @internal */
  readonly runsAlone?: boolean;
  /** True gives etcd's clients their snapshots in etcd's format. Default false. */
  readonly hasEtcdSnapshots?: boolean;
}

export const ETCD_DEFAULTS: EtcdSettings = {
  txnOperationsMax: 128,
  requestBytesMax: 1_572_864,
  electionMs: 1_000,
  progressIntervalMs: 600_000,
};

/**
 * Upper limit for the `txnOperationsMax` setting. This is a copy of the store's TXN_OPERATIONS_MAX, so that parsing
 * flags does not have to load the store's code.
 */
export const TXN_OPERATIONS_CEILING = 16_384;
