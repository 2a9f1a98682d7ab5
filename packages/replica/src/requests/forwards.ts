/**
 * Encodes the bodies of the `forward` and `forward-reply` messages (docs/internals/wire-format.md). A member uses these
 * messages to forward requests to the leader:
 *
 *     follower                              leader
 *     'command' + bytes             ->      proposes it
 *                                   <-      'placed' index, term          before the entry itself,
 *                                                                         on the same connection
 *                                   <-      the entry, its commit
 *     applies it, responds to its client
 *
 * The follower thus responds to its client from its own state, and learns the outcome from the log even if the leader
 * fails.
 *
 * The body of a `forward` is one byte for the kind (FORWARD_KINDS), followed by the request. The leader replies to each
 * request once and ignores duplicates. A reply with the status `ok` has this form:
 *
 *     kind         reason      body
 *     1 admin      empty       JSON with `index`, the index of the membership change's entry
 *     2 command    `placed`    index and term of the entry, both varint
 *                  `applied`   index as a varint, then the store's response;
 *                              a body too large for one frame is preceded by `part` replies
 *
 * For a command, the leader normally replies `placed`, on the channel `append`. It replies `applied` instead if the
 * follower might never receive the entry: the follower is being sent a snapshot, or the configuration is about to
 * change.
 *
 * After a lost connection, the follower asks for the status of its commands, with the JSON
 * `{kind: "places", term, requestIds}`. The `places` array in the response has one value per command:
 * - a positive number: the index of the command's entry
 * - 0: not proposed yet
 * - -1: never arrived, and refused from now on
 * - null: unknown
 */

import type { Platform } from '@quorate/io';
import type { LogPosition } from '@quorate/raft/internal';
import { type ForwardReply, frameReader, WireWriter } from '@quorate/transport/wire';
import { FORWARD_PART_BYTES_MAX } from '../common/limits.js';

/** The kind of a forwarded request, stored in the request's first byte. */
export const FORWARD_KINDS = {
  /** A request about the membership, as JSON. */
  admin: 1,
  /**
   * A store command that the leader only puts into the log. The forwarding member gets the result by applying the entry
   * itself.
   */
  command: 2,
} as const;

/**
 * Values of a reply's `reason` field. If the field is empty, the body holds either the response or a JSON-encoded
 * failure.
 */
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

export function forwardBody(kind: keyof typeof FORWARD_KINDS, payload: Uint8Array): Uint8Array {
  const body = new Uint8Array(payload.length + 1);
  body[0] = FORWARD_KINDS[kind];
  body.set(payload, 1);
  return body;
}

export class ReplyBodies {
  readonly #writer: WireWriter;

  constructor(platform: Platform) {
    this.#writer = new WireWriter(platform);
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
  const reader = frameReader(body);
  const position = { index: reader.varint(), term: reader.varint() };
  reader.finish();
  return position;
}

/**
 * Splits a large reply into parts of equal size, so that all parts use the same network channel and arrive in order.
 * The channel depends on a message's size, so a small last part could overtake the earlier parts.
 */
export function partsOf(body: Uint8Array): readonly Uint8Array[] {
  const count = Math.max(1, Math.ceil(body.length / FORWARD_PART_BYTES_MAX));
  const bytes = Math.ceil(body.length / count);
  return Array.from({ length: count }, (_, at) => body.subarray(at * bytes, (at + 1) * bytes));
}

/** Decodes an `applied` reply. The returned `response` is a view into the network frame, not a copy. */
export function readApplied({ body }: ForwardReply): { readonly index: number; readonly response: Uint8Array } {
  const reader = frameReader(body);
  return { index: reader.varint(), response: reader.rest() };
}
