/** Counts what a replica has applied since its start, for metrics. */
import type { AppliedCommand } from './replicated-state.js';

/**
 * Number of buckets for lease TTLs. As in etcd's metric, their bounds double from 1 s to 2^23 s (97 days). Longer
 * leases go into an extra bucket.
 */
export const LEASE_TTL_BUCKETS = 24;

export interface ReplicaCounters {
  leaderChanges: number;
  puts: number;
  /** Total size in bytes of all commands that contain a put request. */
  putBytes: number;
  deletes: number;
  txns: number;
  compactions: number;
  leasesGranted: number;
  /** Sum of the TTLs of all granted leases, in seconds. */
  leaseSeconds: number;
  /** A histogram of lease TTLs. The buckets have upper bounds of 1 s, 2 s, 4 s and so on. */
  readonly leaseDoublings: number[];
  leasesRenewed: number;
  leasesRevoked: number;
  leasesExpired: number;
  learnersPromoted: number;
}

export function zeroCounters(): ReplicaCounters {
  return {
    leaderChanges: 0,
    puts: 0,
    putBytes: 0,
    deletes: 0,
    txns: 0,
    compactions: 0,
    leasesGranted: 0,
    leaseSeconds: 0,
    leaseDoublings: Array.from({ length: LEASE_TTL_BUCKETS + 1 }, () => 0),
    leasesRenewed: 0,
    leasesRevoked: 0,
    leasesExpired: 0,
    learnersPromoted: 0,
  };
}

/** Counts an applied command, unless the store refused it. `bytes` is the command's encoded length. */
export function countCommand(counters: ReplicaCounters, { kind, response }: AppliedCommand, bytes = 0): void {
  if (response.kind === 'error') return;

  switch (kind) {
    case 'put':
      counters.puts += 1;
      counters.putBytes += bytes;
      break;
    case 'delete':
      counters.deletes += 1;
      break;
    case 'txn':
      counters.txns += 1;
      if (response.kind === 'txn' && response.responses.some((one) => one.kind === 'put')) counters.putBytes += bytes;
      break;
    case 'compact':
    case 'raise-revision':
      counters.compactions += 1;
      break;
    case 'lease-grant':
      counters.leasesGranted += 1;
      if (response.kind === 'lease') countLease(counters, response.ttlSeconds);
      break;
    case 'lease-renew':
      counters.leasesRenewed += 1;
      break;
    case 'lease-revoke':
      counters.leasesRevoked += 1;
      break;
    case 'lease-expire':
      if (response.kind === 'lease-end') counters.leasesExpired += response.ended.length;
      break;
    case 'alarm':
    case 'auth':
    case 'no-command':
      break;
  }
}

function countLease(counters: ReplicaCounters, seconds: number): void {
  const bucket = Math.min(LEASE_TTL_BUCKETS, Math.ceil(Math.log2(seconds)));
  counters.leaseSeconds += seconds;
  counters.leaseDoublings[bucket] = (counters.leaseDoublings[bucket] ?? 0) + 1;
}
