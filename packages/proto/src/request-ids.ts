/**
 * The gRPC encoding of a request id, which lets the store deduplicate a retried write
 * (docs/internals/decisions/client-sessions.md).
 *
 * The call has the `grpc-encoding` REQUEST_ID_ENCODING, and its message is marked as encoded. That message is the
 * request id and then the request:
 *
 *     session f64 | since f64 | number f64 | lowest f64 | nonce u32 | cluster id u64, or 0 | request
 */

export const REQUEST_ID_ENCODING = 'quorate-ticket';
export const REQUEST_ID_BYTES = 44;
/**
 * The gRPC trailer that marks an error as final: the store has cached the error under the request id, so no retry is
 * applied.
 */
export const FINAL_TRAILER = 'quorate-final';

/** The paths of the methods that accept a request id. */
export const REQUEST_ID_PATHS: ReadonlySet<string> = new Set([
  '/etcdserverpb.KV/Put',
  '/etcdserverpb.KV/DeleteRange',
  '/etcdserverpb.KV/Txn',
  '/etcdserverpb.KV/Compact',
  '/etcdserverpb.Lease/LeaseGrant',
  '/etcdserverpb.Lease/LeaseRevoke',
]);

export const NONCE_BOUND: number = 2 ** 28;
/** Maximum value of a request id's field, low enough that the store's sums stay safe integers. */
const FIELD_MAX = 2 ** 52;

/**
 * Identifies a write by its client session and sequence number. The store applies each number once. Requires cluster
 * version 7.
 */
export interface RequestId {
  /** A random id. Together with `sinceMs`, it names the session. */
  readonly session: number;
  /** The session's start by the client's clock, in milliseconds since 1970. */
  readonly sinceMs: number;
  readonly number: number;
  /** The lowest sequence number whose result the client still awaits. */
  readonly lowest: number;
  /**
   * All attempts at one write share this number. It distinguishes the writes of two copies of a process, which share a
   * session.
   */
  readonly nonce: number;
}

export interface WireRequestId extends RequestId {
  /** The only cluster that may apply the write, or 0n for any. */
  readonly clusterId: bigint;
}

export function isValidRequestId({ session, sinceMs, number, lowest, nonce }: RequestId): boolean {
  return (
    isValidField(session) &&
    isValidField(sinceMs) &&
    isValidField(number) &&
    isValidField(lowest) &&
    isValidField(nonce) &&
    lowest <= number &&
    nonce < NONCE_BOUND
  );
}

function isValidField(value: number): boolean {
  return Number.isInteger(value) && value >= 0 && value <= FIELD_MAX;
}

const SCRATCH_BYTES = new Uint8Array(REQUEST_ID_BYTES);
/** One DataView for all request ids, because creating a view costs more than copying the bytes. */
const SCRATCH_VIEW = new DataView(SCRATCH_BYTES.buffer);

export function writeRequestId(into: Uint8Array, offset: number, requestId: RequestId, clusterId: bigint): void {
  SCRATCH_VIEW.setFloat64(0, requestId.session);
  SCRATCH_VIEW.setFloat64(8, requestId.sinceMs);
  SCRATCH_VIEW.setFloat64(16, requestId.number);
  SCRATCH_VIEW.setFloat64(24, requestId.lowest);
  SCRATCH_VIEW.setUint32(32, requestId.nonce);
  SCRATCH_VIEW.setBigUint64(36, clusterId);
  into.set(SCRATCH_BYTES, offset);
}

/** Returns the request id at the start of a message, or undefined if it is malformed. */
export function readRequestId(message: Uint8Array): WireRequestId | undefined {
  if (message.length < REQUEST_ID_BYTES) return undefined;
  for (let at = 0; at < REQUEST_ID_BYTES; at++) SCRATCH_BYTES[at] = message[at] as number;
  const requestId = {
    session: SCRATCH_VIEW.getFloat64(0),
    sinceMs: SCRATCH_VIEW.getFloat64(8),
    number: SCRATCH_VIEW.getFloat64(16),
    lowest: SCRATCH_VIEW.getFloat64(24),
    nonce: SCRATCH_VIEW.getUint32(32),
    clusterId: SCRATCH_VIEW.getBigUint64(36),
  };
  return isValidRequestId(requestId) ? requestId : undefined;
}

const SESSION_LOST = "etcdserver: the cluster does not know this client's session; a new one may start at ";

export function sessionLostMessage(newSessionStartMs: number): string {
  return SESSION_LOST + newSessionStartMs;
}

/** Parses the start time for a new session from a sessionLostMessage(). Returns undefined for any other message. */
export function parseNewSessionStart(message: string): number | undefined {
  const newSessionStartMs = message.startsWith(SESSION_LOST) ? Number(message.slice(SESSION_LOST.length)) : Number.NaN;
  return isValidField(newSessionStartMs) ? newSessionStartMs : undefined;
}
