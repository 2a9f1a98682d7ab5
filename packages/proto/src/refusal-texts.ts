/**
 * Infers the refusal code (refusals.ts) of an error that came without one: from etcd, a proxy or gRPC itself. No other
 * client file may match on error messages. A new error needs a code in refusals.ts, and nothing here.
 */
import { ETCD_ERRORS, etcdErrorNameOf } from './etcd-errors.js';
import { REFUSALS, type RefusalCode } from './refusals.js';
import { GRPC_CODES } from './status.js';

/** An error as a server sends it. */
export interface ErrorStatus {
  readonly grpcCode: number;
  readonly message: string;
  /** The server's code for the error, which may come from a later release than this one. */
  readonly refusal?: string | undefined;
}

/** Overload errors. With UNAVAILABLE, the request may have been executed. */
const OVERLOAD_PATTERN = /^too many (requests and watches|requests under way|probes):/;

const MESSAGE_PATTERNS: readonly (readonly [RegExp, RefusalCode])[] = [
  [/^too many (connections:|calls under way)|^grpc: too (many incomplete messages|much metadata)/, 'NoRoom'],
  [/^etcdserver: too many password/, 'NoRoom'],
  [/^this member is starting/, 'Starting'],
  [/^etcdserver: too many failed logins/, 'LoginThrottled'],
  [/^etcdserver: the cluster does not know this client's session/, 'SessionLost'],
  [/^grpc: received message .*larger than max/, 'RequestTooLarge'],
  [/^etcdserver: applied, but its answer has /, 'AnswerTooLarge'],
];

/** Message patterns that apply only if the gRPC status is INVALID_ARGUMENT. */
const INVALID_ARGUMENT_PATTERNS: typeof MESSAGE_PATTERNS = [
  [/change is \d|invalid value for enum field|needs cluster version/, 'NeedsUpgrade'],
  [/^etcdserver: too many operations/, 'TooManyOps'],
  [/unknown field/, 'UnknownField'],
];

const CODES_BY_GRPC_STATUS: Readonly<Record<number, RefusalCode>> = {
  [GRPC_CODES.INVALID_ARGUMENT]: 'Invalid',
  [GRPC_CODES.OUT_OF_RANGE]: 'Invalid',
  [GRPC_CODES.UNIMPLEMENTED]: 'Unimplemented',
  [GRPC_CODES.NOT_FOUND]: 'Rejected',
  [GRPC_CODES.ALREADY_EXISTS]: 'Rejected',
  [GRPC_CODES.PERMISSION_DENIED]: 'Rejected',
  [GRPC_CODES.FAILED_PRECONDITION]: 'Rejected',
  [GRPC_CODES.UNAUTHENTICATED]: 'Rejected',
  [GRPC_CODES.DATA_LOSS]: 'Rejected',
  [GRPC_CODES.UNAVAILABLE]: 'Interrupted',
};

/** Returns the code that the server has sent, or else the one that the text or the gRPC status implies. */
export function refusalOf({ grpcCode, message, refusal }: ErrorStatus): RefusalCode {
  if (refusal !== undefined && Object.hasOwn(REFUSALS, refusal)) return refusal as RefusalCode;
  const name = etcdErrorNameOf(message);
  if (name === 'TooManyRequests' && grpcCode === GRPC_CODES.RESOURCE_EXHAUSTED) return 'RateLimited';
  if (OVERLOAD_PATTERN.test(message) && grpcCode !== GRPC_CODES.UNAVAILABLE) return 'NoRoom';
  const texts = grpcCode === GRPC_CODES.INVALID_ARGUMENT ? INVALID_ARGUMENT_PATTERNS : MESSAGE_PATTERNS;
  return name ?? texts.find(([text]) => text.test(message))?.[1] ?? CODES_BY_GRPC_STATUS[grpcCode] ?? 'Failed';
}

/**
 * Infers an invalid request's code. A leader sends followers only the message, for a missing feature as for an exceeded
 * limit.
 */
export function refusalOfInvalid(message: string): RefusalCode {
  return refusalOf({ grpcCode: GRPC_CODES.INVALID_ARGUMENT, message });
}

/**
 * Returns the status of a watch's cancellation, which has no gRPC code of its own. Go puts a prefix before some
 * reasons.
 */
export function statusOfCancellation(reason: string, refusal: string): ErrorStatus {
  const message = reason.replace(/^rpc error: code = \w+ desc = /, '') || ETCD_ERRORS.WatchCanceled.text;
  const name = message.includes(ETCD_ERRORS.NoLeader.text) ? 'NoLeader' : etcdErrorNameOf(message);
  const grpcCode = name === undefined ? GRPC_CODES.INVALID_ARGUMENT : ETCD_ERRORS[name].grpcCode;
  return { grpcCode, message, refusal: refusal || name };
}
