/**
 * The stored form of messages, which programs in other languages write too.
 *
 * A transaction puts the key `NAME#message/ID`, and deletes it in the same revision, which nested transactions may do
 * [E11]. Watches report the put, but no read ever sees the key. So a channel leaves nothing behind, and no export, undo
 * or restore can bring a message back. The value holds one or more messages, each as `LENGTH:BYTES`.
 */
import { decodeUtf8 } from '@quorate/store/arguments/values';
import type { Operation } from '@quorate/store/backend/backend';
import { op } from '@quorate/store/backend/operations';
import { invalid } from '@quorate/store/common/errors';

export const KEY_INFIX = '#message/';
const COLON = 0x3a;
const ZERO = 0x30;

/** Consecutive messages of one channel, which share a key. */
export interface Packet {
  readonly name: string;
  /** Tells the keys of one transaction apart. */
  readonly id: string | number;
  readonly messages: Uint8Array[];
}

export function publishingRequest(packets: readonly Packet[]): Record<'success' | 'failure', readonly Operation[]> {
  const keyOf = ({ name, id }: Packet): string => `${name}${KEY_INFIX}${id}`;
  const puts = packets.map((packet) => op.put(keyOf(packet), pack(packet.messages)));
  const deletions = packets.map((packet) => op.delete(keyOf(packet)));
  // The failure branch never runs. Older etcd checks the permissions of that branch, but not of nested transactions.
  return { success: [op.txn([], puts), op.txn([], deletions)], failure: deletions };
}

/** Returns the channel's name, or undefined for an ordinary key. */
export function channelOf(key: Uint8Array): string | undefined {
  const text = decodeUtf8(key);
  const end = text.lastIndexOf(KEY_INFIX);
  return end > 0 ? text.slice(0, end) : undefined;
}

function pack(messages: readonly Uint8Array[]): Uint8Array {
  const value = new Uint8Array(messages.reduce((sum, { length }) => sum + `${length}:`.length + length, 0));
  let at = 0;
  for (const message of messages) {
    for (const char of `${message.length}:`) value[at++] = char.charCodeAt(0);
    value.set(message, at);
    at += message.length;
  }
  return value;
}

/** Returns views of the value's messages. Throws if the value has another format. */
export function unpack(value: Uint8Array): readonly Uint8Array[] {
  const messages: Uint8Array[] = [];
  for (let at = 0; at < value.length; ) {
    let length = 0;
    for (let byte = value[at] ?? 0; byte >= ZERO && byte < COLON; byte = value[++at] ?? 0) {
      length = 10 * length + byte - ZERO;
    }
    if (value[at++] !== COLON || at + length > value.length) {
      throw invalid('a message must be written as LENGTH:DATA, with the length in bytes, such as 5:hello');
    }

    messages.push(value.subarray(at, at + length));
    at += length;
  }
  return messages;
}
