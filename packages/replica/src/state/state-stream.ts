/** The serialised form of a state machine: the member list's length, the list, then the serialised store. */
import { MEMBER_LIST_BYTES_MAX } from '@quorate/transport/wire';
import { MemberList } from '../members/member-list.js';

/** Size of the little-endian length field that precedes the member list. */
const MEMBER_LIST_LENGTH_BYTES = 4;

/**
 * Encodes the header that precedes the serialised store. Throws a RangeError for a member list that StateStream would
 * refuse.
 */
export function encodeHead(memberList: Uint8Array): Uint8Array {
  if (memberList.length > MEMBER_LIST_BYTES_MAX) {
    throw new RangeError(`member list is too large: ${memberList.length} bytes`);
  }
  const head = new Uint8Array(MEMBER_LIST_LENGTH_BYTES + memberList.length);
  new DataView(head.buffer).setUint32(0, memberList.length, true);
  head.set(memberList, MEMBER_LIST_LENGTH_BYTES);
  return head;
}

/** Splits a serialised state, arriving in chunks of any size, into the member list and the store's data. */
export class StateStream {
  readonly #store: { push(chunk: Uint8Array, checksum?: number): void };
  #head = new Uint8Array(0);
  #memberList: MemberList | undefined;

  /**
   * `store` receives the serialised store: the rest of the stream after the member list (the members' names and
   * addresses).
   */
  constructor(store: { push(chunk: Uint8Array, checksum?: number): void }) {
    this.#store = store;
  }

  push(chunk: Uint8Array, checksum?: number): void {
    if (this.#memberList !== undefined) {
      this.#store.push(chunk, checksum);
      return;
    }

    const head = new Uint8Array(this.#head.length + chunk.length);
    head.set(this.#head);
    head.set(chunk, this.#head.length);
    this.#head = head;

    if (head.length < MEMBER_LIST_LENGTH_BYTES) return;
    const length = new DataView(head.buffer).getUint32(0, true);
    if (length > MEMBER_LIST_BYTES_MAX) {
      throw new RangeError(`snapshot: invalid member list length of ${length} bytes`);
    }
    const end = MEMBER_LIST_LENGTH_BYTES + length;
    if (head.length < end) return;

    this.#memberList = MemberList.decode(head.subarray(MEMBER_LIST_LENGTH_BYTES, end));
    this.#head = new Uint8Array(0);
    if (head.length > end) this.#store.push(head.subarray(end));
  }

  /** Returns the member list. Call this once the store has received data, or after the whole stream has been pushed. */
  finish(): MemberList {
    if (this.#memberList === undefined) {
      throw new RangeError('snapshot: unexpected end of stream while reading the member list');
    }
    return this.#memberList;
  }
}
