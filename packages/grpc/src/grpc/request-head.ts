/**
 * Parses a request's headers into a RequestHead: the method, timeout and encoding, or else the reason to refuse the
 * request.
 *
 * Calls with identical header blocks share one RequestHead, so a RequestHead must hold no per-call state.
 */
import { GrpcStatus } from '../common/status.js';
import { Metadata } from './metadata.js';
import type { MethodEntry, MethodTable } from './method-table.js';
import { parseTimeoutMs } from './timeout.js';

/** The error response for a call that is rejected before reaching a handler. */
export interface EarlyRefusal {
  readonly httpStatus: number;
  readonly code: GrpcStatus;
  readonly message: string;
  readonly fields?: readonly (readonly [string, string])[];
}

interface RequestHeadInit {
  readonly path: string;
  readonly authority: string;
  /** Timeout in milliseconds, or Infinity if the call has no deadline. */
  readonly timeoutMs: number;
  readonly isGzip: boolean;
  /** True if the method's handler decodes the call's encoding itself. */
  readonly isOwnEncoding: boolean;
  /**
   * True if the content type is not gRPC's. `refusal` then applies only on a connection that serves nothing but gRPC.
   */
  readonly isHttp: boolean;
  /** Value of `content-length`, or -1 if the header is absent. */
  readonly contentLength: number;
  readonly method: MethodEntry | undefined;
  readonly refusal: EarlyRefusal | undefined;
}

export class RequestHead implements RequestHeadInit {
  readonly path: string;
  readonly authority: string;
  readonly timeoutMs: number;
  readonly isGzip: boolean;
  readonly isOwnEncoding: boolean;
  readonly isHttp: boolean;
  readonly contentLength: number;
  readonly method: MethodEntry | undefined;
  readonly refusal: EarlyRefusal | undefined;
  readonly fields: readonly string[];
  #lazyMetadata: Metadata | undefined;

  constructor(fields: readonly string[], init: RequestHeadInit) {
    this.fields = fields;
    this.path = init.path;
    this.authority = init.authority;
    this.timeoutMs = init.timeoutMs;
    this.isGzip = init.isGzip;
    this.isOwnEncoding = init.isOwnEncoding;
    this.isHttp = init.isHttp;
    this.contentLength = init.contentLength;
    this.method = init.method;
    this.refusal = init.refusal;
  }

  get metadata(): Metadata {
    this.#lazyMetadata ??= new Metadata(this.fields);
    return this.#lazyMetadata;
  }
}

const GRPC_TYPE = /^application\/grpc([+;]|$)/i;

/** An HTTP request is read like a bidirectional call. The connection starts its handler. */
const HTTP_METHOD: MethodEntry = { kind: 'stream', handler: () => {} };

function requestHead(fields: readonly string[], request: RequestFields, methods: MethodTable): RequestHead {
  const timeoutMs = request.timeout === undefined ? Infinity : parseTimeoutMs(request.timeout);
  const refusal = refuseProtocol(request, timeoutMs === undefined);
  const method = refusal === undefined ? methods.find(request.path) : undefined;
  const encoded = method && methods.findEncoded(request.path, request.encoding);
  const isHttp = refusal !== undefined && !GRPC_TYPE.test(request.contentType);

  return new RequestHead(fields, {
    path: request.path,
    authority: request.authority,
    timeoutMs: timeoutMs ?? Infinity,
    isGzip: request.encoding === 'gzip',
    isOwnEncoding: encoded !== undefined,
    isHttp,
    contentLength: request.contentLength,
    method: isHttp ? HTTP_METHOD : (encoded ?? method),
    refusal: refusal ?? (method === undefined ? refuseMethod(request.path, methods) : refuseEncoding(request, encoded)),
  });
}

/** Returns a RequestHead that rejects the request because its headers exceed the size limit. */
export function tooLargeHead(listBytes: number, listBytesMax: number): RequestHead {
  return new RequestHead([], {
    path: '',
    authority: '',
    timeoutMs: Infinity,
    isGzip: false,
    isOwnEncoding: false,
    isHttp: false,
    contentLength: -1,
    method: undefined,
    refusal: {
      httpStatus: 200,
      code: GrpcStatus.resourceExhausted,
      message: `received metadata larger than max (${listBytes} vs. ${listBytesMax})`,
    },
  });
}

interface RequestFields {
  method: string | undefined;
  scheme: string | undefined;
  path: string;
  authority: string;
  contentType: string;
  timeout: string | undefined;
  encoding: string | undefined;
  contentLength: number;
}

/**
 * Parses a request's header fields. Returns undefined if the request is malformed; the stream must then be reset (RFC
 * 9113 8.1.1).
 */
export function parseRequestHead(fields: readonly string[], methods: MethodTable): RequestHead | undefined {
  const request: RequestFields = {
    method: undefined,
    scheme: undefined,
    path: '',
    authority: '',
    contentType: '',
    timeout: undefined,
    encoding: undefined,
    contentLength: -1,
  };

  let isPseudo = true;
  let seen = '';
  const texts = new HeaderValidator(fields);
  for (let at = 0; at < fields.length; at += 2) {
    const name = fields[at] as string;
    const value = fields[at + 1] as string;
    if (!texts.isValue(value)) return undefined;

    if (name.charCodeAt(0) === 0x3a) {
      // Pseudo-header fields must come first and must not repeat (RFC 9113 8.3).
      if (!isPseudo || seen.includes(name) || !recordPseudoHeader(request, name, value)) return undefined;
      seen += name;
      continue;
    }
    isPseudo = false;
    if (!texts.isName(name) || !recordHeader(request, name, value)) return undefined;
  }

  if (request.method === undefined || request.scheme === undefined || request.path === '') return undefined;
  return requestHead(fields, request, methods);
}

/**
 * Checks that a request's trailers are well formed and have no pseudo-header fields (RFC 9113 8.1). gRPC ignores their
 * content.
 */
export function areTrailersValid(fields: readonly string[]): boolean {
  const texts = new HeaderValidator(fields);
  for (let at = 0; at < fields.length; at += 2) {
    if (!texts.isName(fields[at] as string) || !texts.isValue(fields[at + 1] as string)) return false;
  }
  return true;
}

function recordPseudoHeader(request: RequestFields, name: string, value: string): boolean {
  switch (name) {
    case ':method':
      request.method = value;
      return true;
    case ':scheme':
      request.scheme = value;
      return true;
    case ':path':
      request.path = value;
      return true;
    case ':authority':
      request.authority = value;
      return true;
    default:
      return false;
  }
}

/**
 * Records a header field. Returns false if its value is invalid or it is a connection-specific field (forbidden by RFC
 * 9113 8.2.2).
 */
function recordHeader(request: RequestFields, name: string, value: string): boolean {
  switch (name) {
    case 'content-type':
      request.contentType = value;
      return true;
    case 'grpc-timeout':
      request.timeout = value;
      return true;
    case 'grpc-encoding':
      request.encoding = value;
      return true;
    case 'content-length':
      request.contentLength = /^\d{1,15}$/.test(value) ? Number(value) : -2;
      return request.contentLength >= 0;
    case 'te':
      return value === 'trailers';
    case 'connection':
    case 'keep-alive':
    case 'proxy-connection':
    case 'transfer-encoding':
    case 'upgrade':
      return false;
    default:
      return true;
  }
}

/**
 * Header lists with at most this many strings are checked without HeaderValidator's cache. Each header has two strings:
 * a name and a value.
 */
const UNCACHED_STRINGS_MAX = 64;

/**
 * Validates header names and values. HPACK lets a client repeat a 4 KiB string with a single byte, so checking every
 * copy could cost a lot of CPU time. In a long header list, this class therefore checks each distinct string only once.
 */
class HeaderValidator {
  readonly #names: Set<string> | undefined;
  readonly #values: Set<string> | undefined;

  constructor(fields: readonly string[]) {
    if (fields.length <= UNCACHED_STRINGS_MAX) return;
    this.#names = new Set();
    this.#values = new Set();
  }

  isName(name: string): boolean {
    if (this.#names?.has(name) === true) return true;
    this.#names?.add(name);
    return isName(name);
  }

  isValue(value: string): boolean {
    if (this.#values?.has(value) === true) return true;
    this.#values?.add(value);
    return isValue(value);
  }
}

/** Rejects control characters, spaces, upper-case letters, colons and bytes above ASCII (RFC 9113 8.2.1). */
function isName(name: string): boolean {
  if (name.length === 0) return false;
  for (let at = 0; at < name.length; at++) {
    const code = name.charCodeAt(at);
    if (code <= 0x20 || code >= 0x7f || code === 0x3a || (code >= 0x41 && code <= 0x5a)) return false;
  }
  return true;
}

/**
 * Rejects NUL, CR and LF (RFC 9113 8.2.1). White space at the ends is accepted, as in grpc-go, because clients send it.
 */
function isValue(value: string): boolean {
  for (let at = 0; at < value.length; at++) {
    const code = value.charCodeAt(at);
    if (code === 0 || code === 0x0a || code === 0x0d) return false;
  }
  return true;
}

/** Rejects non-gRPC requests with the same messages and status codes as grpc-go. */
function refuseProtocol(request: RequestFields, isTimeoutMalformed: boolean): EarlyRefusal | undefined {
  if (request.method !== 'POST') {
    const message = `Received a HEADERS frame with :method "${request.method}" which should be POST`;
    return { httpStatus: 405, code: GrpcStatus.internal, message };
  }
  if (!GRPC_TYPE.test(request.contentType)) {
    const message = `invalid gRPC request content-type "${request.contentType}"`;
    return { httpStatus: 415, code: GrpcStatus.invalidArgument, message };
  }
  if (isTimeoutMalformed) {
    const message = `malformed grpc-timeout: "${request.timeout}"`;
    return { httpStatus: 400, code: GrpcStatus.internal, message };
  }
  return undefined;
}

function refuseMethod(path: string, methods: MethodTable): EarlyRefusal {
  const slash = path.lastIndexOf('/');
  const service = path.slice(1, slash);
  let message = `unknown method ${path.slice(slash + 1)} for service ${service}`;
  if (!path.startsWith('/') || slash === 0) message = `malformed method name: "${path}"`;
  else if (!methods.hasService(service)) message = `unknown service ${service}`;
  return { httpStatus: 200, code: GrpcStatus.unimplemented, message };
}

function refuseEncoding(request: RequestFields, encoded: MethodEntry | undefined): EarlyRefusal | undefined {
  if (encoded !== undefined) return undefined;
  if (request.encoding === undefined || request.encoding === 'identity' || request.encoding === 'gzip') {
    return undefined;
  }
  return {
    httpStatus: 200,
    code: GrpcStatus.unimplemented,
    message: `grpc: Decompressor is not installed for grpc-encoding "${request.encoding}"`,
    fields: [['grpc-accept-encoding', 'gzip']],
  };
}
