/**
 * Adds an audit log entry for each HTTP API request that asks the member for a change or is denied.
 *
 * The entry never comes from the request's body, which a second parser might read differently. It has the arguments with which the
 * handler called the member.
 */
import type { Cluster, Kv } from '@quorate/replica';
import { RareReports } from '@quorate/replica/machine';
import { type Audit, whoOf } from '../auth/audit.js';
import { aboutOf, brieflyAbout, fieldsOf, TEXT_MAX } from '../auth/audit-about.js';
import type { Callers } from '../auth/callers.js';
import type { ForeignListener } from '../listen/early-responses.js';
import { Peer } from '../listen/peer.js';
import { later } from '../listen/responses.js';
import type { HttpRequest, HttpResponse } from '../listen/types.js';
import { authorizationOf } from './caller-gate.js';
import { decodeKeySegment } from './key-path.js';

const KEYS = '/key/';
const DENIED: ReadonlySet<number> = new Set([401, 403, 429]);

/** Receives the arguments of a change that a handler asks of the member. */
export type AuditNote = (change: object) => void;

/** For each method that makes a change, a function that describes the change. Reads are undefined. */
type Descriptions<Api> = {
  readonly [Name in keyof Api]: Api[Name] extends (...given: infer Given) => unknown
    ? ((...given: Given) => object) | undefined
    : never;
};

const ofKey = (key: string | Uint8Array): object => ({ key: Buffer.from(key) });
const ofMember = (ID?: number): object => ({ ID: BigInt(ID ?? 0) });

const KV: Descriptions<Kv> = {
  get: undefined,
  range: undefined,
  put: ofKey,
  create: ofKey,
  compareAndSet: ofKey,
  delete: ofKey,
  compact: (revision) => ({ revision }),
  execute: ({ operation }) => operation,
};

export const CLUSTER_CHANGES: Descriptions<Required<Cluster>> = {
  status: undefined,
  members: undefined,
  join: (request) => request,
  add: (request) => request,
  update: (id, peerUrls) => ({ ...ofMember(id), peerUrls }),
  promote: ofMember,
  remove: ofMember,
  transferLeadership: ofMember,
  check: () => ({}),
};

/** Returns the same APIs, which also pass each change to `note` before they make it. */
export function noting(kv: Kv, cluster: Cluster, note: AuditNote): readonly [Kv, Cluster] {
  const wrap = <Api extends object>(api: Api, descriptions: Descriptions<Api>): Api => {
    type Method = (...given: readonly unknown[]) => object;
    const methods = Object.entries(descriptions as Record<string, Method | undefined>).map(([name, describe]) => [
      name,
      (...given: readonly unknown[]) => {
        if (describe !== undefined) note(describe(...given));
        return (api[name as keyof Api] as Method | undefined)?.(...given);
      },
    ]);
    return Object.fromEntries(methods) as Api;
  };
  return [wrap(kv, KV), wrap(cluster as Required<Cluster>, CLUSTER_CHANGES)];
}

/** Serves a request, and records it. `serve` must use handlers whose APIs come from noting(). */
export async function audited(
  audit: Audit,
  callers: Callers | undefined,
  request: HttpRequest,
  serve: (note: AuditNote) => Promise<HttpResponse> | HttpResponse,
): Promise<HttpResponse> {
  const { method, peer, headers } = request;
  const who = whoOf(callers, { authorization: authorizationOf(headers), certificateName: peer?.certificateName });
  let change: object | undefined;
  const record = (status: number): void => {
    const [path = ''] = request.path.split('?', 1);
    // A refused join has status 500 unless the caller accepts JSON.
    const isDenied = DENIED.has(status) || (change === undefined && path === '/register-follower' && status === 500);
    if (change === undefined && !isDenied) return;
    const key = path.startsWith(KEYS) ? decodeKeySegment(path.slice(KEYS.length)) : undefined;
    const fields = fieldsOf(change ?? (key && ofKey(key)));
    audit.record(
      {
        ...who(),
        address: peer?.address ?? '',
        call: `${method} ${key === undefined ? path : '/key'}`.slice(0, TEXT_MAX),
        about: isDenied ? brieflyAbout(fields) : aboutOf(fields),
        outcome: status < 300 ? 'ok' : `HTTP ${status}`,
      },
      isDenied,
    );
  };
  let response: HttpResponse | undefined;
  try {
    response = await serve((noted) => {
      change = noted;
    });
  } finally {
    record(response?.status ?? 500);
  }
  const build = response.later;
  if (build === undefined || change !== undefined) return response;
  // A read may lose its permission while it waits for room.
  return later(() => {
    const built = build();
    record(built.status);
    return built;
  });
}

/**
 * Writes an audit log entry for requests whose `Origin` or `Host` header is not allowed. Any web page could flood the log with such
 * requests. Entries are therefore limited to one per minute for each pair of client address and header name.
 */
export function auditedForeign(audit: Audit): ForeignListener {
  const reports = new RareReports(() => performance.now());
  return ({ method, url = '', socket }, header, value) => {
    if (!reports.passes(`${socket.remoteAddress} ${header}`)) return;
    const [path] = url.split('?', 1);
    audit.record({
      user: undefined,
      address: new Peer(socket).address,
      call: `${method} ${path}`.slice(0, TEXT_MAX),
      outcome: `foreign ${header}: ${value}`.slice(0, TEXT_MAX),
    });
  };
}
