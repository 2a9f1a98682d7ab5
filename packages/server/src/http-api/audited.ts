/**
 * Adds an audit log entry for each HTTP API request that asks the member for a change or is denied.
 *
 * The entry never comes from the request's body, which a second parser might read differently. It has the arguments
 * with which the handler called the member.
 */

import { LogRateLimiter } from '@quorate/io/node';
import type { Cluster } from '@quorate/member';
import type { ServedKv } from '@quorate/member/serving';
import type { Audit } from '../auth/audit.js';
import { describeBriefly, describeInFull, fieldsOf, TEXT_MAX } from '../auth/audit-about.js';
import { auditIdentityOf, auditTrail } from '../auth/audit-trail.js';
import type { Callers, Requester } from '../auth/callers.js';
import type { ForeignListener } from '../http/early-responses.js';
import { Peer } from '../http/peer.js';
import { deferred } from '../http/responses.js';
import type { HttpResponse } from '../http/types.js';
import { decodeKeySegment } from './key-path.js';

const KEYS = '/key/';
const DENIED: ReadonlySet<number> = new Set([401, 403, 429]);

/** Records the arguments of a change for the audit log, and then runs the change. */
export type ChangeRecorder = <Value>(change: object, make: () => Promise<Value>) => Promise<Value>;

/** For each method that makes a change, a function that describes the change. Reads are undefined. */
type Descriptions<Api> = {
  readonly [Name in keyof Api]: Api[Name] extends (...given: infer Given) => unknown
    ? ((...given: Given) => object) | undefined
    : never;
};

const describeKey = (key: string | Uint8Array): object => ({ key: Buffer.from(key) });
const describeMember = (ID?: number): object => ({ ID: BigInt(ID ?? 0) });

export const KV_CHANGES: Descriptions<ServedKv> = {
  get: undefined,
  put: describeKey,
  create: describeKey,
  compareAndSet: describeKey,
  delete: describeKey,
  execute: ({ operation }) => operation,
};

export const CLUSTER_CHANGES: Descriptions<Cluster> = {
  status: undefined,
  members: undefined,
  join: (request) => request,
  add: (request) => request,
  update: (id, peerUrls) => ({ ...describeMember(id), peerUrls }),
  promote: describeMember,
  remove: describeMember,
  transferLeadership: describeMember,
  check: () => ({}),
};

/** Wraps the API so that every method that makes a change runs through `around`. */
export function intercepted<Api extends object>(
  api: Api,
  descriptions: Descriptions<Required<Api>>,
  around: ChangeRecorder,
): Api {
  type Methods<Value> = Record<string, ((...given: readonly unknown[]) => Value) | undefined>;
  const methods = Object.entries(descriptions as Methods<object>).map(([name, describe]) => {
    const call = (api as Methods<Promise<unknown>>)[name]?.bind(api);
    if (call === undefined || describe === undefined) return [name, call];
    return [name, (...given: readonly unknown[]) => around(describe(...given), () => call(...given))];
  });
  return Object.fromEntries(methods) as Api;
}

export interface AuditedRequest {
  /** The handlers' APIs must be intercepted() with this function. */
  readonly recordChange: ChangeRecorder;
  /** Records the request when it has its response. */
  finish(response: Promise<HttpResponse> | HttpResponse): Promise<HttpResponse>;
}

export function beginAudit(
  audit: Audit,
  callers: Callers | undefined,
  sender: Requester,
  method: string,
  path: string,
): AuditedRequest {
  const who = auditIdentityOf(callers, sender);
  let change: object | undefined;

  const record = (status: number): void => {
    // A refused join has status 500 unless the caller accepts JSON.
    const isDenied = DENIED.has(status) || (change === undefined && path === '/register-follower' && status === 500);
    if (change === undefined && !isDenied) return;
    const key = path.startsWith(KEYS) ? decodeKeySegment(path.slice(KEYS.length)) : undefined;
    const about = (isDenied ? describeBriefly : describeInFull)(fieldsOf(change ?? (key && describeKey(key))));
    const call = `${method} ${key === undefined ? path : '/key'}`.slice(0, TEXT_MAX);
    auditTrail(audit, call, sender, who).record(status < 300 ? 'ok' : `HTTP ${status}`, { about }, isDenied);
  };

  const note: ChangeRecorder = (noted, make) => {
    change = noted;
    return make();
  };

  const finish: AuditedRequest['finish'] = async (pendingResponse) => {
    let response: HttpResponse | undefined;
    try {
      response = await pendingResponse;
    } finally {
      record(response?.status ?? 500);
    }

    const build = response.later;
    if (build === undefined || change !== undefined) return response;
    // A read may lose its permission while it waits for memory for its response.
    return deferred(() => {
      const built = build();
      record(built.status);
      return built;
    });
  };

  return { recordChange: note, finish };
}

/**
 * Writes an audit log entry for requests whose `Origin` or `Host` header is not allowed. Any web page could flood the
 * log with such requests. Entries are therefore limited to one per minute for each pair of client address and header
 * name.
 */
export function auditForbiddenOrigins(audit: Audit): ForeignListener {
  const reports = new LogRateLimiter(() => performance.now());
  return ({ method, url = '', socket }, header, value) => {
    if (!reports.allows(`${socket.remoteAddress} ${header}`)) return;
    const [path] = url.split('?', 1);
    audit.record({
      user: undefined,
      address: new Peer(socket).address,
      call: `${method} ${path}`.slice(0, TEXT_MAX),
      outcome: `foreign ${header}: ${value}`.slice(0, TEXT_MAX),
    });
  };
}
