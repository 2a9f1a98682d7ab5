/** Describes the calls of gRPC and the JSON gateway for the log of slow requests and for `quorate top`. */
import { INT64_BYTES, readVarint, varintBytes } from '@quorate/common/integers';
import { nodePlatform } from '@quorate/io/node';
import { GRPC_CODES, type RequestOp, type TxnRequest } from '@quorate/proto';
import type { Phases, RequestKind } from '@quorate/replica/serving';
import { carriesTime, PLAIN_PUT_HEAD } from '@quorate/store';
import { NAME_BYTES_MAX, type Traffic, type TrafficSource } from '../../traffic/traffic.js';
import { authorizationOf, type CallContext } from '../common/service.js';

const WAITING = /^(?:Lock|Campaign)$/;
const WRITES =
  /^(?:Put|DeleteRange|Txn|Compact|Lease(?:Grant|Revoke)|Unlock|Proclaim|Resign|Auth(?:En|Dis)able|(?:User|Role)(?:Add|Delete|Change|Grant|Revoke).*)$/;
const READS = /^(?:Range|LeaseTimeToLive|LeaseLeases|Leader|(?:User|Role)(?:Get|List))$/;
const CODE_NAMES: ReadonlyMap<number, string> = new Map(Object.entries(GRPC_CODES).map(([name, code]) => [code, name]));
/** A call that fails with one of these codes has no result from the member. */
const WITHOUT_RESULT: ReadonlySet<number> = new Set([
  GRPC_CODES.CANCELED,
  GRPC_CODES.UNKNOWN,
  GRPC_CODES.DEADLINE_EXCEEDED,
  GRPC_CODES.UNAVAILABLE,
]);

type ClientDetails = Pick<CallContext, 'metadata' | 'certificateName' | 'address'>;

/** Details that a transport saves about a unary call for the slow request log, because the request's bytes are gone when the call ends. */
export interface TrafficFacts {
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
  readonly ownCode: number;
  readonly begunMs: number;
  readonly milliseconds: number;
  readonly responseBytes: number;
}

function keyOf({ subject }: TrafficFacts): string | undefined {
  if (typeof subject !== 'object') return subject;
  const headBytes = PLAIN_PUT_HEAD.length + (carriesTime(subject) ? INT64_BYTES : 0);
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
  /** The caller of each stream. Identifying the caller for each message would cost time, and would keep its token alive. */
  readonly #callers = new WeakMap<ClientDetails, string>();

  constructor(traffic: Traffic, method: string) {
    this.#traffic = traffic;
    this.#method = method;
    this.#kind = WAITING.test(method)
      ? undefined
      : WRITES.test(method)
        ? 'write'
        : READS.test(method)
          ? 'read'
          : 'other';
  }

  /** Saves the first key of a decoded request, and whether a transaction is read-only. */
  received(facts: TrafficFacts, request: unknown): void {
    const isTxn = this.#method === 'Txn';
    if (isTxn) facts.isReadOnly = !hasWrites(request as TxnRequest);
    // The `name` of a lock or election is a byte array and counts as a key. A user's or role's `name` is a string and does not.
    const fields = request as { readonly key?: unknown; readonly name?: unknown };
    const key = isTxn ? firstKeyOf(request as TxnRequest) : (fields.key ?? fields.name);
    if (key instanceof Uint8Array && key.length > 0)
      facts.subject = nodePlatform.latin1(key, 0, Math.min(key.length, NAME_BYTES_MAX));
  }

  /** Records the call's phase timings. Call this before streaming a range response, which may take long. */
  listing(facts: TrafficFacts, begunMs: number): void {
    facts.phases = this.#traffic.phasesOf(this.#kindOf(facts) ?? 'other', begunMs, true);
  }

  wants(milliseconds: number): boolean {
    return this.#traffic.wants(milliseconds);
  }

  ended(
    client: ClientDetails,
    facts: TrafficFacts,
    { protocol, code, ownCode, begunMs, milliseconds, responseBytes }: CallEnd,
  ): void {
    this.#traffic.ended({
      protocol,
      method: this.#method,
      kind: this.#kindOf(facts),
      sender: senderOf(client),
      key: keyOf(facts),
      outcome: CODE_NAMES.get(code) ?? String(code),
      hasResult: !WITHOUT_RESULT.has(ownCode),
      begunMs,
      milliseconds,
      phases: facts.phases,
      requestBytes: facts.requestBytes,
      responseBytes,
    });
  }

  get isMeasured(): boolean {
    return this.#traffic.measurements.isRunning;
  }

  /** Counts a message of a stream. A message from the client is one request. */
  streamed(client: ClientDetails, requests: 0 | 1, bytes: number): void {
    if (!this.isMeasured) return;
    const caller = this.#callers.get(client) ?? this.#traffic.callerOf(senderOf(client));
    this.#callers.set(client, caller);
    this.#traffic.measurements.count(caller, this.#method, undefined, { requests, bytes, milliseconds: 0 });
  }

  #kindOf({ isReadOnly }: TrafficFacts): RequestKind | undefined {
    return isReadOnly ? 'read' : this.#kind;
  }
}
