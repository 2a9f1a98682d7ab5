/**
 * The parts of a report that describe clients' requests. They hold keys and addresses, so showing them needs the
 * permission `monitor`.
 */
import { hasShape, isInteger, isText, type JsonCheck, type JsonShape } from '@quorate/replica';

/** The milliseconds of a request's phases. They add up to the request's duration. */
export interface Phases {
  /** Before the request reached this member's log: for its body, a password check, a leader, or a busy main thread. */
  readonly waitMs: number;
  /** Writing this member's log. */
  readonly diskMs: number;
  /** Waiting for a majority to store a write, or to confirm the leader for a read. */
  readonly replicationMs: number;
  /** Applying a write and the writes before it, or reading the store. */
  readonly applyMs: number;
  /** Encoding and sending a long response, at the client's pace. */
  readonly responseMs: number;
}

export interface SlowRequest extends Phases {
  /** Milliseconds since the request ended. */
  readonly agoMs: number;
  /** Such as `Put` or `PUT /key`. */
  readonly method: string;
  /** `grpc`, `gateway` or `http`. */
  readonly protocol: string;
  /** Undefined for an anonymous caller. */
  readonly user?: string | undefined;
  /** The client's host:port. */
  readonly address: string;
  /** The start of the request's first key, as UTF-8 text. It may contain control characters. */
  readonly key?: string | undefined;
  /** `OK`, the name of another gRPC status, or an HTTP status such as `HTTP 504`. */
  readonly outcome: string;
  readonly milliseconds: number;
  readonly requestBytes: number;
  readonly responseBytes: number;
}

/** Begins or ends a measurement of a member's load. The requester chooses a random `id`. */
export interface LoadRequest {
  readonly id: string;
  /** Number of segments in a key prefix. Set to begin the measurement, and undefined to end it. */
  readonly depth?: number | undefined;
}

export interface LoadAmounts {
  readonly requests: number;
  /** Bytes of requests and responses. */
  readonly bytes: number;
  /** Sum of the requests' durations. */
  readonly milliseconds: number;
}

export interface LoadRow extends LoadAmounts {
  readonly name: string;
}

/** The result of a measurement. Each list has only the largest rows. */
export interface Load {
  readonly id: string;
  readonly total: LoadAmounts;
  /** Each name is the client's host, followed by a space and the user if there is one. */
  readonly callers: readonly LoadRow[];
  readonly methods: readonly LoadRow[];
  readonly prefixes: readonly LoadRow[];
}

const isNumber: JsonCheck = (value) => typeof value === 'number';

const SLOW_REQUEST: JsonShape<SlowRequest> = {
  agoMs: isNumber,
  method: isText,
  protocol: isText,
  user: [isText],
  address: isText,
  key: [isText],
  outcome: isText,
  milliseconds: isNumber,
  requestBytes: isNumber,
  responseBytes: isNumber,
  waitMs: isNumber,
  diskMs: isNumber,
  replicationMs: isNumber,
  applyMs: isNumber,
  responseMs: isNumber,
};
const AMOUNTS: JsonShape<LoadAmounts> = { requests: isNumber, bytes: isNumber, milliseconds: isNumber };

const areRows: JsonCheck = (value) =>
  Array.isArray(value) && value.every((row) => hasShape<LoadRow>(row, { ...AMOUNTS, name: isText }));

export const areSlowRequests: JsonCheck = (value) =>
  Array.isArray(value) && value.every((request) => hasShape(request, SLOW_REQUEST));

export const isLoad: JsonCheck = (value) =>
  hasShape<Load>(value, { id: isText, total: AMOUNTS, callers: areRows, methods: areRows, prefixes: areRows });

export const isLoadRequest: JsonCheck = (value) => hasShape<LoadRequest>(value, { id: isText, depth: [isInteger] });
