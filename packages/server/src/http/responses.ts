/**
 * Builds HTTP API responses and maps member errors to them. Routes under /key return errors as newline-terminated text,
 * like Go's http.Error. All other routes return `{"error": code, "message": text}`.
 */

import { isAscii } from 'node:buffer';
import type { MemberErrorCode } from '@quorate/member/serving';
import { isMemberError } from '@quorate/member/serving';
import { SMALL_BYTES } from '../budget/unread.js';
import { HTTPS_ONLY_TEXT } from '../common/https-only.js';
import { type HttpResponse, JSON_TYPE, TEXT } from './types.js';

export function text(status: number, body: string): HttpResponse {
  return { status, contentType: TEXT, body };
}

export function textError(status: number, message: string, headers?: Readonly<Record<string, string>>): HttpResponse {
  const body = `${message}\n`;
  return headers === undefined ? { status, contentType: TEXT, body } : { status, contentType: TEXT, body, headers };
}

export function json(status: number, value: unknown, headers?: Readonly<Record<string, string>>): HttpResponse {
  const body = `${JSON.stringify(value)}\n`;
  const contentType = jsonTypeOf(body);
  return headers === undefined ? { status, contentType, body } : { status, contentType, body, headers };
}

/** Windows PowerShell 5.1 assumes Latin-1 without a charset. ASCII keeps the bare type, which clients may compare. */
export function jsonTypeOf(body: string | Buffer): string {
  const isPlain = typeof body === 'string' ? Buffer.byteLength(body) === body.length : isAscii(body);
  return isPlain ? JSON_TYPE : `${JSON_TYPE}; charset=utf-8`;
}

/**
 * Returns the body to send. A long text becomes bytes, or it would stay on the heap for as long as its client takes to
 * read it.
 */
export function bodyOf({ body, bytes }: HttpResponse): string | Buffer {
  return bytes ?? (body.length > SMALL_BYTES ? Buffer.from(body) : body);
}

/** A response that is built only once its caller's share of the memory budget allows. */
export function deferred(build: () => HttpResponse): HttpResponse {
  return { ...text(200, ''), later: build };
}

/**
 * Responds with state that the member keeps in memory anyway, such as the member list. A large response waits for the
 * memory budget.
 */
export function jsonOfState(value: unknown): HttpResponse {
  const response = json(200, value);
  return response.body.length <= SMALL_BYTES ? response : deferred(() => json(200, value));
}

export function jsonError(status: number, code: string, message: string, details?: object): HttpResponse {
  return json(status, { error: code, message, ...details }, status === 503 ? RETRY_SOON : undefined);
}

const RETRY_SOON = { 'retry-after': '1' } as const;

export const HELLO_WORLD: HttpResponse = text(200, 'world!');
export const CREATED: HttpResponse = text(201, 'key created successfully!');
export const UPDATED: HttpResponse = text(200, 'key updated successfully!');
export const DELETED: HttpResponse = text(200, 'key deleted successfully');
export const REGISTERED: HttpResponse = text(200, 'registered');

export const KEY_EXISTS: HttpResponse = textError(409, 'key already exists');
export const KEY_EMPTY: HttpResponse = textError(400, 'key is empty');
export const BAD_BODY: HttpResponse = textError(400, 'Unable to decode body');
export const BODY_NOT_UTF8: HttpResponse = textError(400, 'Unable to decode body: it is not UTF-8');
/**
 * This message starts with a lower-case letter, unlike BAD_BODY. Do not change that, because clients match the exact
 * text.
 */
export const BAD_REGISTRATION_BODY: HttpResponse = textError(400, 'unable to decode body');
export const REGISTRATION_FAILED: HttpResponse = textError(500, 'Registration of Follower failed');
export const KEY_NOT_FOUND: HttpResponse = textError(404, 'key not found');
export const BAD_KEY_ENCODING: HttpResponse = textError(400, 'key has invalid percent-encoding');
export const BAD_CONSISTENCY: HttpResponse = textError(400, 'consistency must be linearizable or serializable');
export const BAD_HISTORY: HttpResponse = textError(400, '"history" must be true or false');
/** The response to an unknown path, with the text of Go's http.NotFound. */
export const PAGE_NOT_FOUND: HttpResponse = textError(404, '404 page not found');
export const HTTPS_ONLY: HttpResponse = textError(400, HTTPS_ONLY_TEXT, {
  connection: 'close',
});
/**
 * A proxy that connected while the member was starting got HTTP/1.1. The status makes its client retry, and the proxy
 * reconnects.
 */
export const GRPC_NEEDS_HTTP2: HttpResponse = textError(
  503,
  'gRPC requires HTTP/2, but this connection uses HTTP/1.1',
  {
    connection: 'close',
  },
);
export const NO_LEADER: HttpResponse = textError(503, 'no leader', RETRY_SOON);
export const STARTING: HttpResponse = textError(503, 'starting', RETRY_SOON);
export const STOPPING: HttpResponse = textError(503, 'this member is stopping', RETRY_SOON);
export const TOO_MANY_PIPELINED: HttpResponse = textError(503, 'too many pending requests on this connection', {
  ...RETRY_SOON,
  connection: 'close',
});
export const TIMED_OUT: HttpResponse = textError(504, 'request timed out');
export const OUTCOME_UNKNOWN: HttpResponse = textError(
  504,
  'outcome unknown: the write may or may not have been applied',
);

/** Adds the cause to the response of a timeout, if it is known. */
export function withCause(timeout: HttpResponse, cause: string | undefined): HttpResponse {
  return cause === undefined ? timeout : textError(timeout.status, `${timeout.body.trimEnd()}: ${cause}`);
}

export const INTERNAL_ERROR: HttpResponse = textError(500, 'internal error');

/** The response to OPTIONS on any path. Load balancers use this method as a probe. */
export const OPTIONS: HttpResponse = text(200, '');

export function keyTooLong(bytesMax: number): HttpResponse {
  return textError(400, 'key size exceeded', limitHeader('SERVICE_KEY_MAX_LEN', bytesMax));
}

export function valueTooLong(bytesMax: number): HttpResponse {
  return textError(400, 'value size exceeded', limitHeader('SERVICE_VAL_MAX_LEN', bytesMax));
}

export function tooManyKeys(keysMax: number): HttpResponse {
  return textError(400, 'max keys exceeded', limitHeader('SERVICE_MAX_MAP_SIZE', keysMax));
}

function limitHeader(setting: string, value: number): Readonly<Record<string, string>> {
  return { 'quorate-limit': `${setting}=${value}` };
}

export function bodyTooLarge(bytesMax: number): HttpResponse {
  return textError(413, `request body too large: QUORATE_HTTP_BODY_MAX_BYTES allows ${bytesMax} bytes`);
}

/** `reason` names the limit. */
export function busy(reason: string): HttpResponse {
  return textError(503, reason, RETRY_SOON);
}

export function rateLimited(waitMs: number): HttpResponse {
  const seconds = Math.ceil(waitMs / 1000);
  return textError(429, `too many requests, try again in ${seconds} s`, { 'retry-after': String(seconds) });
}

export function redirect(location: string): HttpResponse {
  return { ...text(307, ''), headers: { location } };
}

export function forbiddenOrigin(origin: string): HttpResponse {
  return textError(403, `origin ${origin} is not allowed: QUORATE_HTTP_ORIGINS does not list it`);
}

export function forbiddenHost(host: string): HttpResponse {
  const name = JSON.stringify(host.slice(0, HOST_CHARS_SHOWN));
  return textError(421, `host ${name} is not allowed: QUORATE_HTTP_HOSTS does not list it`);
}

const HOST_CHARS_SHOWN = 253;

export function methodNotAllowed(allow: string): HttpResponse {
  return textError(405, 'method not allowed', { allow });
}

/** The `satisfies` clause causes a compile error if an error code is missing from this table. */
const STATUS_BY_CODE = {
  'no-leader': 503,
  'outcome-unknown': 504,
  timeout: 504,
  busy: 503,
  stopped: 503,
  'key-empty': 400,
  'key-too-long': 400,
  'value-too-long': 400,
  'too-many-keys': 400,
  'out-of-bounds': 409,
  'permission-denied': 403,
  'request-too-large': 413,
  'answer-too-large': 504,
  compacted: 400,
  'future-revision': 400,
  'invalid-argument': 400,
  'member-not-found': 404,
  'member-exists': 409,
  'member-not-caught-up': 409,
  'not-a-learner': 409,
  'too-many-learners': 409,
  'not-enough-started': 409,
  unhealthy: 503,
  'bad-transferee': 409,
  'no-space': 507,
  corrupt: 500,
  'configuration-refused': 409,
  // This error never occurs over HTTP. Only a call with an AbortSignal can be cancelled, and HTTP handlers pass no
  // signal.
  cancelled: 503,
  'not-leader': 503,
  'data-folder': 500,
  disk: 500,
  'not-opened': 500,
  removed: 503,
} as const satisfies Record<MemberErrorCode, number>;

/** For these error codes, the HTTP API at /key sends a fixed response instead of the error's own message. */
const TEXT_BY_CODE: Partial<Record<MemberErrorCode, HttpResponse>> = {
  'no-leader': NO_LEADER,
  'outcome-unknown': OUTCOME_UNKNOWN,
  timeout: TIMED_OUT,
  busy: textError(503, 'too many requests under way', RETRY_SOON),
  'key-empty': KEY_EMPTY,
  stopped: STOPPING,
};

/** Maps an error to a text response. Returns undefined for an unexpected error, which the caller must log. */
export function textOfError(error: unknown): HttpResponse | undefined {
  if (!isMemberError(error)) return undefined;
  // If the write may have been applied, report an unknown outcome rather than a rejection.
  if (error.outcome === 'unknown') return OUTCOME_UNKNOWN;
  const status = STATUS_BY_CODE[error.code];
  return TEXT_BY_CODE[error.code] ?? textError(status, error.message, status === 503 ? RETRY_SOON : undefined);
}

/** Maps an error to a JSON response. Returns undefined for an unexpected error, as textOfError() does. */
export function jsonOfError(error: unknown): HttpResponse | undefined {
  if (!isMemberError(error)) return undefined;
  if (error.outcome === 'unknown') return jsonError(504, 'outcome-unknown', error.message);
  return jsonError(STATUS_BY_CODE[error.code], error.code, error.message);
}
