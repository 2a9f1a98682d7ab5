/** Decodes the headers and trailers of one connection's responses. A cache avoids decoding identical blocks twice. */
import { BlockCache, HpackDecoder } from '@quorate/grpc/wire';
import { GRPC_CODES } from '@quorate/proto';
import { REFUSAL_TRAILER, retryAfterMsOf } from '@quorate/proto/refusals';
import { FINAL_TRAILER } from '@quorate/proto/request-ids';
import { type CallFailure, tooLargeErrorOf } from '../common/errors.js';

/** Limit on a response's header block, both encoded and decoded. */
export const HEADER_BYTES_MAX: number = 1024 * 1024;

export type CallStatus = Pick<CallFailure, 'grpcCode' | 'message' | 'refusal' | 'isFinal' | 'retryAfterMs'>;

/** The content of a header block. */
export interface ResponseHead {
  /** Value of `:status`, or 0 in trailers. */
  readonly httpStatus: number;
  /** Whether the content type is gRPC's. */
  readonly isGrpc: boolean;
  readonly status: CallStatus | undefined;
}

/** Maps HTTP statuses to gRPC status codes, as specified in gRPC's http-grpc-status-mapping.md. */
const CODES_BY_HTTP_STATUS: ReadonlyMap<number, number> = new Map([
  [400, GRPC_CODES.INTERNAL],
  [401, GRPC_CODES.UNAUTHENTICATED],
  [403, GRPC_CODES.PERMISSION_DENIED],
  [404, GRPC_CODES.UNIMPLEMENTED],
  [429, GRPC_CODES.UNAVAILABLE],
  [502, GRPC_CODES.UNAVAILABLE],
  [503, GRPC_CODES.UNAVAILABLE],
  [504, GRPC_CODES.UNAVAILABLE],
]);

const TOO_LARGE: ResponseHead = {
  httpStatus: 0,
  isGrpc: false,
  status: { grpcCode: GRPC_CODES.INTERNAL, message: `the response headers exceed ${HEADER_BYTES_MAX} bytes` },
};

/** Returns the status of a response that is not gRPC, such as a proxy's error page. */
export function statusOfHttp(httpStatus: number): CallStatus {
  const grpcCode = CODES_BY_HTTP_STATUS.get(httpStatus) ?? GRPC_CODES.UNKNOWN;
  return tooLargeErrorOf(httpStatus) ?? { grpcCode, message: `HTTP status ${httpStatus} instead of a gRPC response` };
}

export class ResponseDecoder {
  readonly #decoder = new HpackDecoder(HEADER_BYTES_MAX);
  readonly #cache = new BlockCache<ResponseHead>();

  /** Throws a ConnectionError for a malformed block. */
  decode(block: Buffer, start: number, end: number): ResponseHead {
    const decoder = this.#decoder;
    const { generation } = decoder;
    const known = this.#cache.find(block, start, end, generation);
    if (known !== undefined) return known;
    const fields = decoder.decode(block, start, end);
    const head = decoder.isTooLarge ? TOO_LARGE : headOf(fields);
    if (decoder.generation === generation) this.#cache.add(block, start, end, generation, head);
    return head;
  }
}

function headOf(fields: readonly string[]): ResponseHead {
  let httpStatus = 0;
  let isGrpc = false;
  let code: string | undefined;
  let message = '';
  const own: { isFinal?: true; refusal?: string; retryAfterMs?: number | undefined } = {};

  for (let at = 0; at < fields.length; at += 2) {
    const name = fields[at];
    const value = fields[at + 1] as string;
    if (name === ':status') httpStatus = Number(value);
    else if (name === 'content-type') isGrpc = value.startsWith('application/grpc');
    else if (name === 'grpc-status') code = value;
    else if (name === 'grpc-message') message = value;
    else if (name === FINAL_TRAILER) own.isFinal = true;
    else if (name === REFUSAL_TRAILER) own.refusal = value;
    else if (name === 'retry-after') own.retryAfterMs = retryAfterMsOf(value);
  }

  if (code === undefined) return { httpStatus, isGrpc, status: undefined };
  const grpcCode = /^\d{1,9}$/.test(code) ? Number(code) : GRPC_CODES.UNKNOWN;
  return { httpStatus, isGrpc, status: { grpcCode, message: decodeMessage(message), ...own } };
}

/** Decodes percent-encoded UTF-8. Returns malformed input unchanged. */
function decodeMessage(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}
