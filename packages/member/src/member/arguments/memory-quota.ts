/**
 * Derives the store's default quota from the total memory of the machine or container, and from the JavaScript heap
 * limit.
 *
 * Some of the machine's or container's memory is reserved for the program, the in-memory log and connections
 * (RESERVE_BYTES). The store gets only half of the rest (SHARE), for two reasons: a member keeps its old state while
 * receiving a snapshot, and overwritten values fragment memory.
 *
 * The key tree, long keys and granted leases live on the JavaScript heap and have a separate quota. Part of the heap is
 * reserved for short-lived objects (HEAP_RESERVE_BYTES), and the quota is 45% of the rest (HEAP_SHARE).
 */
import { totalmem } from 'node:os';
import { getHeapStatistics } from 'node:v8';
import type { QuotaOptions } from '@quorate/replica';
import { LEASE_OVERHEAD_BYTES } from '@quorate/state-machine';

const MiB = 1024 * 1024;
/** Upper bound of the default quota. Matches etcd's default. */
const QUOTA_BYTES_MAX: number = 2048 * MiB;
const QUOTA_BYTES_MIN: number = 32 * MiB;
const HISTORY_BYTES_MAX: number = 64 * MiB;
const RESERVE_BYTES: number = 256 * MiB;
const SHARE = 0.5;
const HEAP_RESERVE_BYTES: number = 64 * MiB;
/** Bytes of the old generation that the program itself needs. */
const OLD_RESERVE_BYTES: number = 16 * MiB;
const HEAP_BYTES_MIN: number = 8 * MiB;
const HEAP_SHARE = 0.45;
/**
 * Fraction of memory up to which the default quota may be raised for a store that already exceeds it. The smaller
 * safety margin is rarely a problem: memory runs short only if a snapshot arrives while memory is badly fragmented.
 */
const GROWN_SHARE = 0.75;

/** Upper bound of the default limit on a user's leases: a tenth of all leases that a store can grant. */
const USER_LEASES_MAX = 100_000;
/** Fraction of the quota that the leases of one user may take by default. */
const USER_LEASES_SHARE = 1 / 8;

export interface MachineMemory {
  /** The machine's memory or the container's memory limit, whichever is smaller. */
  readonly totalBytes: number;
  /** Limit of the JavaScript heap. */
  readonly heapBytes: number;
  /** Limit of the heap's old generation, if a flag has set it. */
  readonly oldBytes?: number;
}

const OLD_GENERATION_BYTES = oldBytesOfFlags();

export function machineMemory(): MachineMemory {
  // Not all runtimes have constrainedMemory(). If the process has no memory limit, that function returns either 0 or a
  // value above the machine's total memory.
  const constrained = (process as Partial<NodeJS.Process>).constrainedMemory?.() ?? 0;
  const { heap_size_limit: heapBytes } = getHeapStatistics();
  return {
    totalBytes: constrained > 0 ? Math.min(constrained, totalmem()) : totalmem(),
    heapBytes: heapBytes > 0 ? heapBytes : Number.POSITIVE_INFINITY,
    oldBytes: OLD_GENERATION_BYTES,
  };
}

/** V8 reports only the sum of both generations. The last flag counts, and the command line comes after NODE_OPTIONS. */
function oldBytesOfFlags(): number {
  const flags = [process.env['NODE_OPTIONS'], ...process.execArgv].join(' ');
  const last = [...flags.matchAll(/--max[-_]old[-_]space[-_]size=(\d+)/g)].at(-1);
  return Number(last?.[1]) * MiB || Number.POSITIVE_INFINITY;
}

/** Computes the memory and heap quotas from the `quotaBytes` option. A value of 0 selects the default. */
export function quotaOptions(
  quotaBytes: number,
  { totalBytes, heapBytes, oldBytes = Infinity }: MachineMemory,
): QuotaOptions {
  // Keys live in the old generation. On Node.js 24 the young one may take 192 MiB, which is most of a small heap.
  const mostBytes = (oldBytes - OLD_RESERVE_BYTES) * GROWN_SHARE;
  const ofHeap = (share: number): number =>
    Math.max(HEAP_BYTES_MIN, Math.min(mostBytes, (heapBytes - HEAP_RESERVE_BYTES) * share));
  const heap = { heapQuotaBytes: ofHeap(HEAP_SHARE), heapQuotaGrownBytes: ofHeap(GROWN_SHARE) };
  if (quotaBytes !== 0) return { quotaBytes, ...heap };

  const part = (share: number): number => {
    const bytes = Math.floor((totalBytes - RESERVE_BYTES) * share);
    return Math.min(QUOTA_BYTES_MAX, Math.max(QUOTA_BYTES_MIN, bytes));
  };
  return { quotaBytes: part(SHARE), quotaGrownBytes: part(GROWN_SHARE), ...heap };
}

/** Default of `historyBytesMax`: at most a quarter of the quota, so that history leaves room for current values. */
export function historyBytesWithin(quotaBytes: number): number {
  return quotaBytes < 0 ? HISTORY_BYTES_MAX : Math.min(HISTORY_BYTES_MAX, Math.floor(quotaBytes / 4));
}

/** Default of `userLeasesMax`. Leases count towards both quotas, so the smaller quota decides. */
export function userLeasesWithin({ quotaBytes, heapQuotaBytes = quotaBytes }: QuotaOptions): number {
  if (quotaBytes < 0) return USER_LEASES_MAX;
  const bytes = Math.min(quotaBytes, heapQuotaBytes) * USER_LEASES_SHARE;
  return Math.min(USER_LEASES_MAX, Math.ceil(bytes / LEASE_OVERHEAD_BYTES));
}
