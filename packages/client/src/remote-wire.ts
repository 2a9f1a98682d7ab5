/** Adapts a Client to the Wire interface that backs a Store. */
import { hostname } from 'node:os';
import type { Client } from './client.js';
import type { Wire } from './common/wire-backend.js';
import { keyValueOf } from './key-value.js';

export function wireOf(client: Client): Wire {
  return {
    name: `${hostname()}/${process.pid}`,
    leases: client.leases,
    call: (method, request, options) => client.call(method, request, options),
    watch: ({ key, rangeEnd }, { startRevision, signal, ...filters }) =>
      client.watch({
        ...selectionOf(key, rangeEnd),
        ...filters,
        ...(startRevision === 0 ? {} : { startRevision }),
        ...(signal === undefined ? {} : { signal }),
      }),
    keyValueOf,
  };
}

/** Converts an etcd key range to a key selection. An unbounded range has no `to`. */
function selectionOf(
  key: Uint8Array,
  rangeEnd: Uint8Array,
): { key: Uint8Array } | { from: Uint8Array; to?: Uint8Array } {
  if (rangeEnd.length === 0) return { key };
  return rangeEnd.length === 1 && rangeEnd[0] === 0 ? { from: key } : { from: key, to: rangeEnd };
}
