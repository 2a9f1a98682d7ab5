/** Metrics of calls to etcd's services, under the names that etcd's dashboards use [E47]. */
import { GRPC_CODES, type MethodKind } from '@quorate/proto';
import { addHistograms, CALL_BOUNDS, CallTimes } from '../etcd/common/call-times.js';
import type { CallCount, CallCounts } from '../etcd/transport/call-counts.js';
import type { Labels, MetricRow, Sample } from './scraped.js';

export interface CallStats {
  readonly counts: CallCounts;
  readonly authRevision?: number;
  /** Total bytes read and written on gRPC connections. */
  readonly grpcBytes: { readonly read: number; readonly written: number };
}

const KINDS: Readonly<Record<MethodKind, string>> = {
  unary: 'unary',
  'server-stream': 'server_stream',
  duplex: 'bidi_stream',
};

/** Status code names as spelled in Go's gRPC metrics, such as `InvalidArgument` and `OK`. */
const CODE_NAMES: readonly string[] = Object.keys(GRPC_CODES).map((name) =>
  name === 'OK' ? name : name.toLowerCase().replace(/(?:^|_)([a-z])/g, (_, letter: string) => letter.toUpperCase()),
);

const MAINTENANCE = 'etcdserverpb.Maintenance';

/** Maps each gRPC method that accesses the store to etcd's name for the request type. */
const REQUEST_TYPES: ReadonlyMap<string, string> = new Map([
  ['Range', 'Range'],
  ['Put', 'Put'],
  ['DeleteRange', 'DeleteRange'],
  ['Txn', 'Txn'],
  ['Compact', 'Compaction'],
  ['LeaseGrant', 'LeaseGrant'],
  ['LeaseRevoke', 'LeaseRevoke'],
  ['Alarm', 'Alarm'],
]);

const CALL_LABELS = ['grpc_type', 'grpc_service', 'grpc_method'];

const byMethod =
  (read: (count: CallCount) => Sample['value']) =>
  ({ counts }: CallStats): readonly Sample[] =>
    counts.all().map((count) => ({ value: read(count), labels: callLabels(count).all }));

/** Durations of the successful calls of one method. */
const successDurations =
  (service: string, method: string, bounds: readonly number[]) =>
  ({ counts }: CallStats): Sample['value'] =>
    (find(counts, service, method)?.succeeded ?? new CallTimes()).histogramFor(bounds);

export const CALL_ROWS: readonly MetricRow<CallStats>[] = [
  [
    'grpc_server_started_total',
    'counter',
    'gRPC and JSON gateway requests started.',
    byMethod((count) => count.started),
    CALL_LABELS,
  ],
  [
    'grpc_server_handled_total',
    'counter',
    'gRPC and JSON gateway requests completed, by status code.',
    ({ counts }) => counts.all().flatMap(samplesByCode),
    [...CALL_LABELS, 'grpc_code'],
  ],
  [
    'grpc_server_msg_received_total',
    'counter',
    'Messages received from gRPC and JSON gateway clients.',
    byMethod((count) => count.messagesReceived),
    CALL_LABELS,
  ],
  [
    'grpc_server_msg_sent_total',
    'counter',
    'Messages sent to gRPC and JSON gateway clients.',
    byMethod((count) => count.messagesSent),
    CALL_LABELS,
  ],
  [
    'etcd_server_client_requests_total',
    'counter',
    'Requests started, by type (unary or stream) and client API version.',
    ({ counts }) =>
      counts.versions.all().flatMap(({ version, unary, streams }) => [
        { value: unary, labels: { type: 'unary', client_api_version: version } },
        { value: streams, labels: { type: 'stream', client_api_version: version } },
      ]),
    ['type', 'client_api_version'],
  ],
  [
    'etcd_debugging_mvcc_watch_stream_total',
    'gauge',
    'Open watch streams.',
    ({ counts }) => find(counts, 'etcdserverpb.Watch', 'Watch')?.open ?? 0,
  ],
  [
    'etcd_debugging_auth_revision',
    'gauge',
    'Current revision of the authentication data (users and roles).',
    ({ authRevision = 1 }) => authRevision,
  ],
  [
    'etcd_disk_defrag_inflight',
    'gauge',
    'Defragment calls in progress.',
    ({ counts }) => find(counts, MAINTENANCE, 'Defragment')?.open ?? 0,
  ],
  [
    'etcd_network_client_grpc_sent_bytes_total',
    'counter',
    'Bytes sent to gRPC clients.',
    ({ grpcBytes }) => grpcBytes.written,
  ],
  [
    'etcd_network_client_grpc_received_bytes_total',
    'counter',
    'Bytes received from gRPC clients.',
    ({ grpcBytes }) => grpcBytes.read,
  ],
  [
    'grpc_server_handling_seconds',
    'histogram',
    'Latency of gRPC and JSON gateway requests.',
    byMethod((count) =>
      addHistograms(
        count.succeeded.histogramFor(CALL_BOUNDS.handling),
        count.failed.histogramFor(CALL_BOUNDS.handling),
      ),
    ),
    CALL_LABELS,
  ],
  [
    'etcd_server_request_duration_seconds',
    'histogram',
    'Latency of store requests, by type.',
    ({ counts }) =>
      counts.all().flatMap((count) => {
        const type = REQUEST_TYPES.get(count.name);
        return type === undefined ? [] : bySuccess(count, CALL_BOUNDS.request, { type });
      }),
    ['type', 'success'],
  ],
  [
    'etcd_server_range_duration_seconds',
    'histogram',
    'Latency of range requests.',
    ({ counts }) => {
      const count = find(counts, 'etcdserverpb.KV', 'Range');
      return count === undefined ? [] : bySuccess(count, CALL_BOUNDS.range, {});
    },
    ['success'],
  ],
  [
    'etcd_debugging_server_watch_send_loop_control_stream_duration_seconds',
    'histogram',
    'Time spent responding to requests on watch streams.',
    ({ counts }) => counts.watchTimes.control.histogramFor(CALL_BOUNDS.request),
  ],
  [
    'etcd_debugging_server_watch_send_loop_progress_duration_seconds',
    'histogram',
    'Time spent sending progress notifications to watchers.',
    ({ counts }) => counts.watchTimes.progress.histogramFor(CALL_BOUNDS.request),
  ],
  [
    'etcd_mvcc_hash_duration_seconds',
    'histogram',
    'Time spent hashing the store.',
    successDurations(MAINTENANCE, 'Hash', CALL_BOUNDS.hash),
  ],
  [
    'etcd_mvcc_hash_rev_duration_seconds',
    'histogram',
    'Time spent hashing the store at a given revision.',
    successDurations(MAINTENANCE, 'HashKV', CALL_BOUNDS.hash),
  ],
  [
    'etcd_disk_backend_snapshot_duration_seconds',
    'histogram',
    'Time spent sending a backup to a client.',
    successDurations(MAINTENANCE, 'Snapshot', CALL_BOUNDS.snapshot),
  ],
  [
    'etcd_disk_backend_defrag_duration_seconds',
    'histogram',
    'Latency of Defragment calls, which are no-ops.',
    successDurations(MAINTENANCE, 'Defragment', CALL_BOUNDS.defrag),
  ],
];

/**
 * Exports both the success and the failure series, even if they are still zero. Without an earlier sample of zero,
 * Prometheus' rate() would miss the first failure.
 */
function bySuccess(count: CallCount, bounds: readonly number[], labels: Labels): readonly Sample[] {
  return [
    { value: count.succeeded.histogramFor(bounds), labels: { ...labels, success: 'true' } },
    { value: count.failed.histogramFor(bounds), labels: { ...labels, success: 'false' } },
  ];
}

function find(counts: CallCounts, service: string, method: string): CallCount | undefined {
  return counts.all().find((count) => count.service === service && count.name === method);
}

interface CallLabels {
  readonly all: Labels;
  readonly byCode: readonly Labels[];
}

const LABELS = new WeakMap<CallCount, CallLabels>();

function callLabels(count: CallCount): CallLabels {
  let labels = LABELS.get(count);
  if (labels === undefined) {
    const all = { grpc_type: KINDS[count.kind], grpc_service: count.service, grpc_method: count.name };
    labels = { all, byCode: CODE_NAMES.map((name) => ({ ...all, grpc_code: name })) };
    LABELS.set(count, labels);
  }
  return labels;
}

/**
 * Returns the call count for each gRPC code, including counts of zero, as etcd does. Without an earlier sample of zero,
 * an alert could miss the first occurrence of a code.
 */
function samplesByCode(count: CallCount): readonly Sample[] {
  const { byCode } = callLabels(count);
  return count.ended.flatMap((value, code) => {
    const labels = byCode[code];
    return labels === undefined ? [] : [{ value, labels }];
  });
}
