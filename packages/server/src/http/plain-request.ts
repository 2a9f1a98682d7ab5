/**
 * Fast parser for the common case, a "plain" key request. A request is plain if
 *
 * - it arrived complete in a single chunk, and nothing follows it;
 * - its path begins with `/key`;
 * - all its header fields match the FIELD pattern, and `connection` is absent or `keep-alive`.
 *
 * node:http parses all other requests, including malformed ones. A test checks that both parsers lead to the same
 * responses.
 */
import type { Peer } from './peer.js';
import type { HttpRequest } from './types.js';

/** Maximum combined size of the request line and the headers on the fast path. node:http has its own limit. */
const HEAD_BYTES_MAX = 4096;

const HEAD_END = Buffer.from('\r\n\r\n', 'latin1');
const REQUEST_LINE = /^(GET|POST|PUT|DELETE) (\/key[!-~]*) HTTP\/1\.1\r\n/;
/**
 * Matches a header that the fast parser accepts. The fast parser passes no headers to the /key handler, so the pattern
 * must list only headers that the handler does not need.
 *
 * The pattern skips at most one space before the value. Skipping more could cause quadratic backtracking.
 */
const FIELD =
  /(?:(host)|(content-length)|(connection)|content-type|user-agent|accept(?:-encoding|-language)?|cache-control|pragma|referer|sec-fetch-(?:mode|site|dest)): ?([ -~]*)(?:\r\n|$)/iy;

export interface PlainFields {
  readonly text: string;
  readonly host: string;
  readonly contentLength: number;
}

export interface PlainRequest extends HttpRequest {
  /** The parsed headers, reused if the client's next request has identical headers. */
  readonly fields: PlainFields;
}

const NO_HEADERS = {};

/**
 * Returns undefined if the request needs node:http. Pass the headers of the connection's previous request, so that they
 * can be reused.
 */
export function parsePlainRequest(
  bytes: Buffer,
  former: PlainFields | undefined,
  peer?: Peer,
): PlainRequest | undefined {
  const headBytes = bytes.indexOf(HEAD_END);
  if (headBytes === -1 || headBytes > HEAD_BYTES_MAX) return undefined;

  const head = bytes.toString('latin1', 0, headBytes);
  const line = REQUEST_LINE.exec(head);
  if (line === null) return undefined;

  const text = head.slice(line[0].length);
  const fields = former?.text === text ? former : parseFields(text);
  if (fields === undefined) return undefined;

  const [, method = '', path = ''] = line;
  const hasBody = method === 'POST' || method === 'PUT';
  const bodyStart = headBytes + HEAD_END.length;
  const isWhole = bytes.length === bodyStart + fields.contentLength;
  if (!isWhole || (fields.contentLength > 0 && !hasBody)) return undefined;
  const body = hasBody ? bytes.subarray(bodyStart) : undefined;
  return { method, path, headers: NO_HEADERS, body, peer, fields };
}

/** Parses the headers. Returns undefined if they need node:http. */
function parseFields(text: string): PlainFields | undefined {
  let hosts = 0;
  let name = '';
  let contentLength = -1;

  FIELD.lastIndex = 0;
  for (let at = 0; at < text.length; at = FIELD.lastIndex) {
    const field = FIELD.exec(text);
    if (field === null) return undefined;
    const [, host, length, connection, value = ''] = field;
    if (host !== undefined) {
      hosts += 1;
      name = value;
    } else if (length !== undefined) {
      if (contentLength !== -1 || !/^\d{1,9}$/.test(value)) return undefined;
      contentLength = Number(value);
    } else if (connection !== undefined && value.toLowerCase() !== 'keep-alive') return undefined;
  }

  // HTTP/1.1 requires exactly one `Host` header (RFC 9112 3.2).
  return hosts === 1 ? { text, host: name, contentLength: Math.max(0, contentLength) } : undefined;
}

/** Converts raw header lines to an object with lower-case names, as node:http does. */
export function headersOf(text: string): Readonly<Record<string, string>> {
  const fields = text.split('\r\n').map((line) => /^([^:]+): ?(.*)$/.exec(line) ?? []);
  return Object.fromEntries(fields.map(([, name = '', value = '']) => [name.toLowerCase(), value]));
}
