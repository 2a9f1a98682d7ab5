/**
 * Encodes the bodies of the `forward` and `forward-reply` messages (docs/wire-format.md). A member uses these messages to forward
 * requests to the leader:
 *
 *     follower                              leader
 *     'command' + bytes             ->      proposes it
 *                                   <-      'placed' index, term          before the entry itself, on the same connection
 *                                   <-      the entry, its commit
 *     applies it, answers its client
 *
 * The follower thus answers its client from its own state, and learns the outcome from the log even if the leader fails.
 *
 * The body of a `forward` is a u8 (FORWARD_KINDS) and the request. The leader answers each request once, and recognises one that arrives
 * again. A reply with the status `ok` has this form:
 *
 *     kind         reason      body
 *     0 answered   empty       the store's response
 *     1 admin      empty       JSON with `index`, the index of the membership change's entry
 *     2 followed   `placed`    index and term of the entry, both varint
 *                  `applied`   index as a varint, then the store's response; a body too large for one frame is preceded by `part` replies
 *
 * `placed` travels on the channel `append`. The leader answers `applied` if the sender may not get the entry: a snapshot is on its way to
 * the sender, or the configuration is about to change. A leader that does not know kind 2 answers as for kind 0.
 *
 * After a lost connection, the sender asks what became of its commands, with the JSON `{kind: "places", term, requestIds}`. For each
 * command, the answer `places` has the index of its entry, 0 (not proposed yet), -1 (never arrived, and refused from now on) or null
 * (unknown).
 */
import type { Platform } from '../../seams/index.js';
import { ByteReader, ByteWriter, type Forward, type ForwardReply } from '../../wire/index.js';
import { FORWARD_PART_BYTES_MAX } from '../common/limits.js';

/**
 * The kind of a forwarded request, stored in the request's first byte. Earlier releases know only `admin` and `answered`, and treat any
 * other kind as `answered`.
 */
export const FORWARD_KINDS = {
  /** A store command whose result the leader sends back. */
  answered: 0,
  /** A request about the membership, as JSON. */
  admin: 1,
  /** A store command whose result the forwarding member gets by applying the entry itself. */
  followed: 2,
} as const;

export type ForwardKind = keyof typeof FORWARD_KINDS;

/** Values of a reply's `reason` field. If the field is empty, the body holds either the response or a JSON-encoded failure. */
export const REPLY_REASONS = {
  /** The member is no longer the leader: the request had no effect. */
  notLeader: 'not-leader',
  /** The command is in the log: the body is its index and term. */
  placed: 'placed',
  /** The body holds the entry's index, followed by the response. */
  applied: 'applied',
  /** The body is one part of an `applied` reply. Such a reply is split when it is too large for one frame. */
  part: 'part',
} as const;

/** Position of the log entry that contains a command. */
export interface LogPosition {
  readonly index: number;
  readonly term: number;
}

export function forwardBody(kind: ForwardKind, payload: Uint8Array): Uint8Array {
  const body = new Uint8Array(payload.length + 1);
  body[0] = FORWARD_KINDS[kind];
  body.set(payload, 1);
  return body;
}

export function forwardKind({ body }: Forward): ForwardKind {
  if (body[0] === FORWARD_KINDS.admin) return 'admin';
  return body[0] === FORWARD_KINDS.followed ? 'followed' : 'answered';
}

export class ReplyBodies {
  readonly #writer: ByteWriter;

  constructor(platform: Platform) {
    this.#writer = new ByteWriter(platform);
  }

  placed({ index, term }: LogPosition): Uint8Array {
    this.#writer.varint(index);
    this.#writer.varint(term);
    return this.#writer.take();
  }

  applied(index: number, response: Uint8Array): Uint8Array {
    this.#writer.varint(index);
    this.#writer.bytes(response);
    return this.#writer.take();
  }
}

export function readPosition({ body }: ForwardReply): LogPosition {
  const reader = new ByteReader(body);
  const place = { index: reader.varint(), term: reader.varint() };
  reader.end();
  return place;
}

/**
 * Splits a large reply into parts of equal size. The size must be equal because a message's size determines its channel: a small last part
 * could take another channel and overtake the earlier parts.
 */
export function partsOf(body: Uint8Array): readonly Uint8Array[] {
  const count = Math.max(1, Math.ceil(body.length / FORWARD_PART_BYTES_MAX));
  const bytes = Math.ceil(body.length / count);
  return Array.from({ length: count }, (_, at) => body.subarray(at * bytes, (at + 1) * bytes));
}

/** Decodes an `applied` reply. The returned `response` is a view into the network frame, not a copy. */
export function readApplied({ body }: ForwardReply): { readonly index: number; readonly response: Uint8Array } {
  const reader = new ByteReader(body);
  return { index: reader.varint(), response: reader.rest() };
}
