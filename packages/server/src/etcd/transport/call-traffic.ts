/** Describes the calls of gRPC and the JSON gateway for the log of slow requests and for `quorate top`. */
import { INT64_BYTES, readVarint, varintBytes } from '@quorate/common/integers';
import { nodePlatform } from '@quorate/io/node';
import type { Phases, RequestKind } from '@quorate/member/serving';
import { GRPC_CODES, type RequestOp, type TxnRequest } from '@quorate/proto';
import { hasTimestamp, PLAIN_PUT_HEAD } from '@quorate/state-machine';
import { NAME_BYTES_MAX, type Traffic, type TrafficSource } from '../../traffic/traffic.js';
import { authorizationOf, type CallContext } from '../common/service.js';

const BLOCKING_METHODS = /^(?:Lock|Campaign)$/;
const WRITE_METHODS =
  /^(?:Put|DeleteRange|Txn|Compact|Lease(?:Grant|Revoke)|Unlock|Proclaim|Resign|Auth(?:En|Dis)able|(?:User|Role)(?:Add|Delete|Change|Grant|Revoke).*)$/;
const READ_METHODS = /^(?:Range|LeaseTimeToLive|LeaseLeases|Leader|(?:User|Role)(?:Get|List))$/;
const CODE_NAMES: ReadonlyMap<number, string> = new Map(Object.entries(GRPC_CODES).map(([name, code]) => [code, name]));
/** A call that fails with one of these codes has no result from the member. */
const WITHOUT_RESULT: ReadonlySet<number> = new Set([
  GRPC_CODES.CANCELED,
  GRPC_CODES.UNKNOWN,
  GRPC_CODES.DEADLINE_EXCEEDED,
  GRPC_CODES.UNAVAILABLE,
]);

type ClientDetails = Pick<CallContext, 'metadata' | 'certificateName' | 'address'>;

/**
 * Details that a transport saves about a unary call for the slow request log, because the request's bytes are gone when
 * the call ends.
 */
export interface RequestDetails {
  /** The start of the first key, or the command of a plain put. */
  subject: string | Uint8Array | undefined;
  isReadOnly: boolean;
  readonly requestBytes: number;
  /** Time spent in each phase before a streamed range response began. */
  phases: Phases | undefined;
}

export interface CallEnd {
  readonly protocol: 'grpc' | 'gateway';
  readonly code: number;
  /** The handler's gRPC code. It differs from `code` if the client had stopped waiting. */
  readonly handlerCode: number;
  readonly startedMs: number;
  readonly milliseconds: number;
  readonly responseBytes: number;
}

function keyOf({ subject }: RequestDetails): string | undefined {
  if (typeof subject !== 'object') return subject;
  const headBytes = PLAIN_PUT_HEAD.length + (hasTimestamp(subject) ? INT64_BYTES : 0);
  const length = readVarint(subject, headBytes, subject.length);
  const start = headBytes + varintBytes(length);
  return nodePlatform.latin1(subject, start, start + Math.min(length, NAME_BYTES_MAX));
}

function hasWrites({ success, failure }: TxnRequest): boolean {
  const writes = ({ requestRange, requestTxn }: RequestOp): boolean =>
    requestTxn ? hasWrites(requestTxn) : !requestRange;
  return success.some(writes) || failure.some(writes);
}

function firstKeyOf({ compare, success, failure }: TxnRequest): Uint8Array | undefined {
  const { requestRange, requestPut, requestDeleteRange, requestTxn } = success[0] ?? failure[0] ?? {};
  return (
    (compare[0] ?? requestRange ?? requestPut ?? requestDeleteRange)?.key ?? (requestTxn && firstKeyOf(requestTxn))
  );
}

function senderOf(client: ClientDetails): TrafficSource {
  return {
    authorization: authorizationOf(client),
    certificateName: client.certificateName,
    address: client.address ?? '',
  };
}

/** Records one method's calls for the slow request log and `quorate top`. */
export class CallTraffic {
  readonly #traffic: Traffic;
  readonly #method: string;
  readonly #kind: RequestKind | undefined;
  /**
   * The caller of each stream. Identifying the caller for each message would cost time, and would keep its token alive.
   */
  readonly #callers = new WeakMap<ClientDetails, string>();

  constructor(traffic: Traffic, method: string) {
    this.#traffic = traffic;
    this.#method = method;
    this.#kind = BLOCKING_METHODS.test(method)
      ? undefined
      : WRITE_METHODS.test(method)
        ? 'write'
        : READ_METHODS.test(method)
          ? 'read'
          : 'other';
  }

  /** Saves the first key of a decoded request, and whether a transaction is read-only. */
  recordRequest(details: RequestDetails, request: unknown): void {
    const isTxn = this.#method === 'Txn';
    if (isTxn) details.isReadOnly = !hasWrites(request as TxnRequest);
    // The `name` of a lock or election is a byte array and counts as a key. A user's or role's `name` is a string and
    // does not.
    const fields = request as { readonly key?: unknown; readonly name?: unknown };
    const key = isTxn ? firstKeyOf(request as TxnRequest) : (fields.key ?? fields.name);
    if (key instanceof Uint8Array && key.length > 0) {
      details.subject = nodePlatform.latin1(key, 0, Math.min(key.length, NAME_BYTES_MAX));
    }
  }

  /** Records the call's phase timings. Call this before streaming a range response, which may take long. */
  recordListStart(details: RequestDetails, startedMs: number): void {
    details.phases = this.#traffic.phasesOf(this.#kindOf(details) ?? 'other', startedMs, true);
  }

  shouldRecord(milliseconds: number): boolean {
    return this.#traffic.wants(milliseconds);
  }

  recordEnd(
    client: ClientDetails,
    details: RequestDetails,
    { protocol, code, handlerCode, startedMs, milliseconds, responseBytes }: CallEnd,
  ): void {
    this.#traffic.ended({
      protocol,
      method: this.#method,
      kind: this.#kindOf(details),
      sender: senderOf(client),
      key: keyOf(details),
      outcome: CODE_NAMES.get(code) ?? String(code),
      hasResult: !WITHOUT_RESULT.has(handlerCode),
      begunMs: startedMs,
      milliseconds,
      phases: details.phases,
      requestBytes: details.requestBytes,
      responseBytes,
    });
  }

  get isMeasured(): boolean {
    return this.#traffic.measurements.isRunning;
  }

  /** Counts a message of a stream. A message from the client is one request. */
  recordStreamMessage(client: ClientDetails, requests: 0 | 1, bytes: number): void {
    if (!this.isMeasured) return;
    const caller = this.#callers.get(client) ?? this.#traffic.callerOf(senderOf(client));
    this.#callers.set(client, caller);
    this.#traffic.measurements.count(caller, this.#method, undefined, { requests, bytes, milliseconds: 0 });
  }

  #kindOf({ isReadOnly }: RequestDetails): RequestKind | undefined {
    return isReadOnly ? 'read' : this.#kind;
  }
}
