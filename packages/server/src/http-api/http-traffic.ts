/**
 * Describes the ended requests of the HTTP API for the log of slow requests and for `quorate top`. Probes and metrics
 * are left out.
 */
import type { ExchangeListener } from '../http/server.js';
import type { HttpRequest } from '../http/types.js';
import { NAME_BYTES_MAX, type Traffic } from '../traffic/traffic.js';
import { authorizationOf } from './caller-gate.js';
import { decodeStringFields } from './json-body.js';
import { decodeKeySegment } from './key-path.js';
import { findPath } from './routes.js';

const KEYS = '/key/';
const KEY_FIELD = ['key'] as const;

export function httpTraffic(traffic: Traffic): ExchangeListener {
  return ({ request, isWrite, startedAtMs }, response, milliseconds) => {
    if (request === undefined || !traffic.wants(milliseconds)) return;

    const { method, headers, peer, body } = request;
    const [path = ''] = request.path.split('?', 1);
    const isKey = path === '/key' || path.startsWith(KEYS);
    const route = isKey ? '/key' : path.startsWith('/cluster/') ? findPath(path)?.pattern : undefined;
    if (route === undefined || route === '/cluster/top') return;

    traffic.ended({
      protocol: 'http',
      method: `${method} ${route}`,
      kind: isKey ? (isWrite ? 'write' : 'read') : 'other',
      sender: {
        authorization: authorizationOf(headers),
        certificateName: peer?.certificateName,
        address: peer?.address ?? '',
      },
      key: isKey ? keyOf(path, body) : undefined,
      outcome: response === undefined ? 'CANCELED' : response.status < 300 ? 'OK' : `HTTP ${response.status}`,
      hasResult: response !== undefined && response.status !== 503 && response.status !== 504,
      begunMs: startedAtMs,
      milliseconds,
      requestBytes: path.length + (body?.length ?? 0),
      responseBytes: Buffer.byteLength(response?.bytes ?? response?.body ?? ''),
    });
  };
}

function keyOf(path: string, body: HttpRequest['body']): string | undefined {
  const key = path === '/key' ? decodeStringFields(body, KEY_FIELD)?.key : decodeKeySegment(path.slice(KEYS.length));
  return key === undefined ? undefined : Buffer.from(key).toString('latin1', 0, NAME_BYTES_MAX);
}
