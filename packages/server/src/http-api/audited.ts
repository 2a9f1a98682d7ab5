/** Adds an audit log entry for each HTTP API request that writes data or is denied. */
import { type Audit, aboutOf, whoOf } from '../auth/audit.js';
import type { Callers } from '../auth/callers.js';
import type { HttpRequest, HttpResponse } from '../listen/types.js';
import { authorizationOf } from './caller-gate.js';
import { decodeKeySegment } from './key-path.js';

const KEYS = '/key/';
const DENIED: ReadonlySet<number> = new Set([401, 403, 421, 429]);

export async function audited(
  audit: Audit,
  callers: Callers | undefined,
  request: HttpRequest,
  answer: Promise<HttpResponse> | HttpResponse,
): Promise<HttpResponse> {
  const response = await answer;
  recordAnswer(audit, callers, request, response);
  return response;
}

export function recordAnswer(
  audit: Audit,
  callers: Callers | undefined,
  request: HttpRequest,
  response: HttpResponse,
): void {
  const { method, peer } = request;
  if (method === 'GET' && !DENIED.has(response.status)) return;
  const authorization = authorizationOf(request.headers);
  const caller = callers?.identify({ authorization, certificateName: peer?.certificateName });
  const [path = ''] = request.path.split('?', 1);
  const key = path.startsWith(KEYS) ? decodeKeySegment(path.slice(KEYS.length)) : undefined;
  audit.record({
    ...whoOf(callers, caller, authorization),
    address: peer?.address ?? '',
    call: `${method} ${key === undefined ? path : '/key'}`,
    about: key === undefined ? request.body && aboutOf(jsonOf(request.body)) : aboutOf({ key }),
    outcome: response.status < 300 ? 'ok' : `HTTP ${response.status}`,
  });
}

function jsonOf(body: Uint8Array): unknown {
  try {
    return JSON.parse(Buffer.from(body).toString());
  } catch {
    return undefined;
  }
}
