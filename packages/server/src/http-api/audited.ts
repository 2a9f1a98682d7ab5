/** Adds an audit log entry for each HTTP API request that writes data or is denied. */
import { RareReports } from '@quorate/replica/internal';
import { type Audit, aboutOf, TEXT_MAX, whoOf } from '../auth/audit.js';
import type { Callers } from '../auth/callers.js';
import type { ForeignListener } from '../listen/early-answers.js';
import { Peer } from '../listen/peer.js';
import type { HttpRequest, HttpResponse } from '../listen/types.js';
import { authorizationOf } from './caller-gate.js';
import { decodeKeySegment } from './key-path.js';

const KEYS = '/key/';
const DENIED: ReadonlySet<number> = new Set([401, 403, 429]);

export async function audited(
  audit: Audit,
  callers: Callers | undefined,
  request: HttpRequest,
  answer: Promise<HttpResponse> | HttpResponse,
): Promise<HttpResponse> {
  const response = await answer;
  const { method, peer } = request;
  if (method === 'GET' && !DENIED.has(response.status)) return response;
  const authorization = authorizationOf(request.headers);
  const caller = callers?.identify({ authorization, certificateName: peer?.certificateName });
  const [path = ''] = request.path.split('?', 1);
  const key = path.startsWith(KEYS) ? decodeKeySegment(path.slice(KEYS.length)) : undefined;
  audit.record({
    ...whoOf(callers, caller, authorization),
    address: peer?.address ?? '',
    call: `${method} ${key === undefined ? path : '/key'}`.slice(0, TEXT_MAX),
    about: key === undefined ? request.body && aboutOf(jsonOf(request.body)) : aboutOf({ key }),
    outcome: response.status < 300 ? 'ok' : `HTTP ${response.status}`,
  });
  return response;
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

function jsonOf(body: Uint8Array): unknown {
  try {
    return JSON.parse(Buffer.from(body).toString());
  } catch {
    return undefined;
  }
}
