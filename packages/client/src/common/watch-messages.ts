/** The messages of etcd's watch service, as the Node.js and browser clients both use them. */
import type { KeyRange, WatchEvent, WatchSettings } from '@quorate/api';
import {
  ETCD_ERRORS,
  etcdErrorNameOf,
  GRPC_CODES,
  type MessageInit,
  type WatchCreateRequest,
  type WatchResponse,
  type Event as WireEvent,
} from '@quorate/proto';
import { ClientError } from './errors.js';
import { keyValueOf } from './results.js';

/** Prefix that Go's error formatting adds to some of etcd's `cancelReason` messages. */
const GO_ERROR_PREFIX = /^rpc error: code = \w+ desc = /;

export function createRequestOf(
  { key, rangeEnd }: KeyRange,
  { previous, noPut, noDelete, holdersMax, keysOnly }: WatchSettings,
  startRevision: number,
): MessageInit<WatchCreateRequest> & { readonly startRevision: number } {
  const filters = [...(noPut ? (['NOPUT'] as const) : []), ...(noDelete ? (['NODELETE'] as const) : [])];
  return { key, rangeEnd, startRevision, prevKv: previous, filters, progressNotify: true, holdersMax, keysOnly };
}

export function eventsOf(events: readonly WireEvent[]): readonly WatchEvent[] {
  const converted: WatchEvent[] = [];
  for (const { type, kv, prevKv } of events) {
    if (kv === undefined) continue;
    converted.push({
      type: type === 'DELETE' ? 'delete' : 'put',
      keyValue: keyValueOf(kv),
      previous: prevKv && keyValueOf(prevKv),
    });
  }
  return converted;
}

/** Returns the error for a watch that the server refused or canceled. */
export function cancellationOf({ compactRevision, cancelReason }: WatchResponse, endpoint?: string): ClientError {
  if (compactRevision > 0) {
    const message = 'etcdserver: mvcc: required revision has been compacted';
    return new ClientError(GRPC_CODES.OUT_OF_RANGE, 'invalid', message, { endpoint, compactRevision });
  }
  const reason = cancelReason.replace(GO_ERROR_PREFIX, '') || 'etcdserver: watch canceled';
  // This member has no leader. Report a transient error, so that the watch tries another member.
  if (reason.includes('etcdserver: no leader')) {
    return new ClientError(GRPC_CODES.UNAVAILABLE, 'rejected', reason, { endpoint });
  }
  const name = etcdErrorNameOf(reason);
  const grpcCode = name === undefined ? GRPC_CODES.INVALID_ARGUMENT : ETCD_ERRORS[name].grpcCode;
  return new ClientError(grpcCode, 'invalid', reason, { endpoint });
}

/** Notices that a watch has reconnected to another cluster, where its revision means nothing. */
export class ClusterGuard {
  #id: bigint | undefined;

  /** Whether the watch has had a response. */
  get isKnown(): boolean {
    return this.#id !== undefined;
  }

  /** Returns the watch's error if the response comes from another cluster than the first did. */
  errorOf({ header }: WatchResponse, endpoint?: string): ClientError | undefined {
    const id = header?.clusterId ?? 0n;
    if (id === 0n || id === (this.#id ??= id)) return undefined;
    const { grpcCode, text } = ETCD_ERRORS.ClusterIdMismatch;
    return new ClientError(grpcCode, 'rejected', text, { endpoint });
  }
}
