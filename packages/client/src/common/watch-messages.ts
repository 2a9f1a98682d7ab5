/** The messages of etcd's watch service, as the Node.js and browser clients both use them. */
import type { KeyRange, WatchEvent, WatchSettings } from '@quorate/api';
import type { MessageInit, WatchCreateRequest, WatchResponse, Event as WireEvent } from '@quorate/proto';
import { refusalOf, statusOfCancellation } from '@quorate/proto/refusal-texts';
import { REFUSALS } from '@quorate/proto/refusals';
import { GRPC_CODES } from '@quorate/proto/status';
import type { GrpcError } from './errors.js';
import { grpcError } from './errors.js';
import { keyValueOf } from './results.js';

export function createRequestOf(
  { key, rangeEnd }: KeyRange,
  { previous, noPut, noDelete, holdersMax, keysOnly, isChannel = false }: WatchSettings,
  nextRevision: number,
): MessageInit<WatchCreateRequest> & { readonly startRevision: number } {
  const filters = [...(noPut ? (['NOPUT'] as const) : []), ...(noDelete ? (['NODELETE'] as const) : [])];
  // Older etcd silently omits the messages of the revision at which it has compacted. An earlier start fails instead.
  const startRevision = isChannel ? nextRevision - 1 : nextRevision;
  const extensions = { holdersMax, keysOnly, instances: true };
  return { key, rangeEnd, startRevision, prevKv: previous, filters, progressNotify: true, ...extensions };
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
export function cancellationOf(
  { compactRevision, cancelReason, refusal }: WatchResponse,
  endpoint?: string,
): GrpcError {
  if (compactRevision > 0) {
    const message = 'etcdserver: mvcc: required revision has been compacted';
    return grpcError(GRPC_CODES.OUT_OF_RANGE, 'invalid', message, { endpoint, compactRevision });
  }
  const status = statusOfCancellation(cancelReason, refusal);
  const code = refusalOf(status);
  const outcome = REFUSALS[code].retry === 'never' ? 'invalid' : 'rejected';
  return grpcError(status.grpcCode, outcome, status.message, { endpoint, refusal: code });
}
