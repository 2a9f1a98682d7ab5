/**
 * The gRPC encoding of a request id, which lets the store deduplicate a retried write (docs/internals/decisions/0041-client-sessions.md).
 *
 * The call has the `grpc-encoding` REQUEST_ID_ENCODING, and its message is marked as encoded. That message is the request id and then the
 * request:
 *
 *     session f64 | since f64 | number f64 | lowest f64 | nonce u32 | cluster id u64, or 0 | request
 */

export const TICKET_ENCODING = 'quorate-ticket';
export const TICKET_BYTES = 44;
/** The gRPC trailer that marks an error as final: the store has cached the error under the request id, so no retry is applied. */
export const FINAL_TRAILER = 'quorate-final';

/** The paths of the methods that accept a request id. */
export const TICKET_PATHS: ReadonlySet<string> = new Set([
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

/** Identifies a write by its client session and sequence number. The store applies each number once. Requires cluster version 7. */
export interface Ticket {
  /** A random id. Together with `sinceMs`, it names the session. */
  readonly session: number;
  /** The session's start by the client's clock, in milliseconds since 1970. */
  readonly sinceMs: number;
  readonly number: number;
  /** The lowest sequence number whose result the client still awaits. */
  readonly lowest: number;
  /** All attempts at one write share this number. It distinguishes the writes of two copies of a process, which share a session. */
  readonly nonce: number;
}

export interface SentTicket extends Ticket {
  /** The only cluster that may apply the write, or 0n for any. */
  readonly clusterId: bigint;
}

export function isTicket({ session, sinceMs, number, lowest, nonce }: Ticket): boolean {
  return (
    isField(session) &&
    isField(sinceMs) &&
    isField(number) &&
    isField(lowest) &&
    isField(nonce) &&
    lowest <= number &&
    nonce < NONCE_BOUND
  );
}

function isField(value: number): boolean {
  return Number.isInteger(value) && value >= 0 && value <= FIELD_MAX;
}

const BYTES = new Uint8Array(TICKET_BYTES);
/** One DataView for all request ids, because creating a view costs more than copying the bytes. */
const FIELDS = new DataView(BYTES.buffer);

export function writeTicket(into: Uint8Array, offset: number, ticket: Ticket, clusterId: bigint): void {
  FIELDS.setFloat64(0, ticket.session);
  FIELDS.setFloat64(8, ticket.sinceMs);
  FIELDS.setFloat64(16, ticket.number);
  FIELDS.setFloat64(24, ticket.lowest);
  FIELDS.setUint32(32, ticket.nonce);
  FIELDS.setBigUint64(36, clusterId);
  into.set(BYTES, offset);
}

/** Returns the request id at the start of a message, or undefined if it is malformed. */
export function readTicket(message: Uint8Array): SentTicket | undefined {
  if (message.length < TICKET_BYTES) return undefined;
  for (let at = 0; at < TICKET_BYTES; at++) BYTES[at] = message[at] as number;
  const ticket = {
    session: FIELDS.getFloat64(0),
    sinceMs: FIELDS.getFloat64(8),
    number: FIELDS.getFloat64(16),
    lowest: FIELDS.getFloat64(24),
    nonce: FIELDS.getUint32(32),
    clusterId: FIELDS.getBigUint64(36),
  };
  return isTicket(ticket) ? ticket : undefined;
}

const SESSION_LOST = "etcdserver: the cluster does not know this client's session; a new one may start at ";

export function sessionLostMessage(openingMs: number): string {
  return SESSION_LOST + openingMs;
}

/** Parses the start time for a new session from a sessionLostMessage(). Returns undefined for any other message. */
export function openingIn(message: string): number | undefined {
  const openingMs = message.startsWith(SESSION_LOST) ? Number(message.slice(SESSION_LOST.length)) : Number.NaN;
  return isField(openingMs) ? openingMs : undefined;
}
