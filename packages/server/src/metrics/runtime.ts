/**
 * Exports process metrics under the names that Go's runtime uses, for etcd dashboards. Each metric reports V8's closest
 * equivalent, or 0 if there is none. Metrics are also 0 for etcd features that Quorate lacks: the proxy, the v2 store
 * and the phases of a database commit.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { PerformanceObserver } from 'node:perf_hooks';
import { getHeapStatistics, type HeapInfo } from 'node:v8';
import { CALL_BOUNDS, CallTimes } from '../etcd/common/call-times.js';
import { handleLimit } from '../runtime/handle-limit.js';
import type { MetricRow, Sample } from './scraped.js';

interface MemoryStats {
  readonly heap: HeapInfo;
  readonly memory: NodeJS.MemoryUsage;
}

const ROWS: readonly MetricRow<ProcessReader>[] = [
  ['go_memstats_alloc_bytes', 'gauge', 'Bytes in use by the heap and off-heap buffers.', usedBytes],
  ['go_memstats_heap_alloc_bytes', 'gauge', 'The same as go_memstats_alloc_bytes.', usedBytes],
  ['go_memstats_heap_inuse_bytes', 'gauge', 'The same as go_memstats_alloc_bytes.', usedBytes],
  [
    'go_memstats_heap_idle_bytes',
    'gauge',
    'Unused heap bytes.',
    ({ reading: { memory } }) => memory.heapTotal - memory.heapUsed,
  ],
  [
    'go_memstats_heap_sys_bytes',
    'gauge',
    'Bytes obtained from the system for the heap and off-heap buffers.',
    ({ reading: { memory } }) => memory.heapTotal + memory.external,
  ],
  ['go_memstats_sys_bytes', 'gauge', 'Memory used by the process, in bytes.', ({ reading: { memory } }) => memory.rss],
  [
    'go_memstats_other_sys_bytes',
    'gauge',
    'Memory used outside the heap and off-heap buffers, in bytes.',
    ({ reading: { memory } }) => Math.max(0, memory.rss - memory.heapTotal - memory.external),
  ],
  ['go_memstats_next_gc_bytes', 'gauge', 'Heap size limit.', ({ reading: { heap } }) => heap.heap_size_limit],
  ['go_gc_gomemlimit_bytes', 'gauge', 'Heap size limit.', ({ reading: { heap } }) => heap.heap_size_limit],
  [
    'go_gc_gogc_percent',
    'gauge',
    "Always reports Go's default value, because V8 has no equivalent setting.",
    () => 100,
  ],
  [
    'go_goroutines',
    'gauge',
    'Connections, timers and files that the event loop is waiting on.',
    () => process.getActiveResourcesInfo().length,
  ],
  ['go_sched_gomaxprocs_threads', 'gauge', 'Available CPUs.', () => availableParallelism()],
  ['go_threads', 'gauge', 'Number of threads in the process.', threads],
  ['os_fd_limit', 'gauge', 'Limit on open file handles.', () => finite(handleLimit())],
  ['os_fd_used', 'gauge', 'Open file handles.', openHandles],
  ['process_virtual_memory_max_bytes', 'gauge', 'Limit on virtual memory.', virtualMemoryMax],
  [
    'process_network_receive_bytes_total',
    'counter',
    'Bytes received in the network namespace of the process.',
    () => octets('InOctets'),
  ],
  [
    'process_network_transmit_bytes_total',
    'counter',
    'Bytes sent in the network namespace of the process.',
    () => octets('OutOctets'),
  ],
  [
    'go_info',
    'gauge',
    'Version of Node.js, as a label.',
    () => [{ value: 1, labels: { version: process.version } }],
    ['version'],
  ],
  [
    'etcd_server_go_version',
    'gauge',
    'Version of Node.js, as a label.',
    () => [{ value: 1, labels: { server_go_version: process.version } }],
    ['server_go_version'],
  ],
  [
    'go_gc_duration_seconds',
    'summary',
    'Garbage collection pause durations; quantiles cover the most recent pauses.',
    ({ pauses }) => pauses.samples(),
  ],
  [
    'go_memstats_last_gc_time_seconds',
    'gauge',
    'Time of the last garbage collection, in seconds since 1970.',
    ({ pauses }) => pauses.lastSeconds,
  ],
];

const MISSING_COUNTERS = [
  'go_memstats_alloc_bytes_total',
  'go_memstats_frees_total',
  'go_memstats_mallocs_total',
  'etcd_grpc_proxy_events_coalescing_total',
  'etcd_debugging_store_expires_total',
  'etcd_debugging_store_watch_requests_total',
];

const MISSING_GAUGES = [
  'go_memstats_buck_hash_sys_bytes',
  'go_memstats_gc_sys_bytes',
  'go_memstats_heap_objects',
  'go_memstats_heap_released_bytes',
  'go_memstats_mcache_inuse_bytes',
  'go_memstats_mcache_sys_bytes',
  'go_memstats_mspan_inuse_bytes',
  'go_memstats_mspan_sys_bytes',
  'go_memstats_stack_inuse_bytes',
  'go_memstats_stack_sys_bytes',
  'etcd_grpc_proxy_cache_hits_total',
  'etcd_grpc_proxy_cache_keys_total',
  'etcd_grpc_proxy_cache_misses_total',
  'etcd_grpc_proxy_watchers_coalescing_total',
  'etcd_debugging_store_watchers',
];

const EMPTY_HISTOGRAM = new CallTimes().histogramFor(CALL_BOUNDS.request);

const MISSING_DURATIONS = [
  'etcd_debugging_disk_backend_commit_rebalance_duration_seconds',
  'etcd_debugging_disk_backend_commit_spill_duration_seconds',
];

const UNSUPPORTED_HELP = 'Always 0: Quorate has no equivalent.';

export const RUNTIME_ROWS: readonly MetricRow<ProcessReader>[] = [
  ...ROWS,
  ...MISSING_COUNTERS.map((name) => [name, 'counter', UNSUPPORTED_HELP, () => 0] as const),
  ...MISSING_GAUGES.map((name) => [name, 'gauge', UNSUPPORTED_HELP, () => 0] as const),
  ...MISSING_DURATIONS.map((name) => [name, 'histogram', UNSUPPORTED_HELP, () => EMPTY_HISTOGRAM] as const),
];

/** Milliseconds for which memory statistics are cached. */
const STATS_CACHE_MS = 100;

/** Reads the process statistics once per scrape and shares them among all metrics. */
export class ProcessReader {
  readonly pauses: GcPauses = new GcPauses();
  #reading: MemoryStats | undefined;
  #readMs = 0;

  get reading(): MemoryStats {
    const nowMs = performance.now();
    if (this.#reading === undefined || nowMs - this.#readMs > STATS_CACHE_MS) {
      this.#reading = { heap: getHeapStatistics(), memory: process.memoryUsage() };
      this.#readMs = nowMs;
    }
    return this.#reading;
  }
}

const PAUSES_KEPT = 256;
const QUANTILES = [0, 0.25, 0.5, 0.75, 1];

class GcPauses {
  /** Durations of the most recent garbage collection pauses, in seconds. */
  readonly #recent: number[] = [];
  #count = 0;
  #sum = 0;
  lastSeconds = 0;

  constructor() {
    const observer = new PerformanceObserver((list) => {
      for (const { startTime, duration } of list.getEntries()) {
        this.#recent[this.#count % PAUSES_KEPT] = duration / 1000;
        this.#count += 1;
        this.#sum += duration / 1000;
        this.lastSeconds = (performance.timeOrigin + startTime) / 1000;
      }
    });
    observer.observe({ entryTypes: ['gc'] });
  }

  samples(): readonly Sample[] {
    const sorted = this.#recent.toSorted((a, b) => a - b);
    return [
      ...QUANTILES.map((quantile) => ({
        labels: { quantile },
        value: sorted[Math.round(quantile * (sorted.length - 1))] ?? 0,
      })),
      { suffix: '_sum', value: this.#sum },
      { suffix: '_count', value: this.#count },
    ];
  }
}

function usedBytes({ reading: { memory } }: ProcessReader): number {
  return memory.heapUsed + memory.external;
}

function finite(value: number): number {
  return Number.isFinite(value) ? value : 0;
}

function openHandles(): number {
  return countDirectoryEntries('/proc/self/fd');
}

function threads(): number {
  return countDirectoryEntries('/proc/self/task');
}

/** Returns the address space limit in bytes. Like etcd's metrics library, returns 2^64 if there is no limit. */
function virtualMemoryMax(): number {
  const limit = /^Max address space +(\d+)/m.exec(contentOf('/proc/self/limits'))?.[1];
  return limit === undefined ? 2 ** 64 : Number(limit);
}

/**
 * Reads a counter from Linux's netstat file. The file has two `IpExt:` lines: one with the counters' names and one with
 * their values.
 */
function octets(name: string): number {
  const [names = [], values = []] = contentOf('/proc/self/net/netstat')
    .split('\n')
    .filter((line) => line.startsWith('IpExt:'))
    .map((line) => line.split(' '));
  return Number(values[names.indexOf(name)] ?? 0);
}

/** Returns the file's contents, or '' if the file cannot be read. */
function contentOf(path: string): string {
  try {
    return readFileSync(path, 'latin1');
  } catch {
    return '';
  }
}

function countDirectoryEntries(folder: string): number {
  try {
    return readdirSync(folder).length;
  } catch {
    return 0;
  }
}
