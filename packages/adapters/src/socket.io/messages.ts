/** The messages between Socket.IO servers, and their encoding. They extend those of Socket.IO's ClusterAdapter. */
import { isAnyArrayBuffer } from 'node:util/types';
import type { BroadcastFlags, MessageType, Room } from 'socket.io-adapter';

/** The name of a server's main namespace, whose heartbeats stand for the whole server. */
export const MAIN = '/';
/** The sender's id in a message that must not make its sender a peer. */
export const NO_PEER = 'emitter';
/** The first character of bytes in base64. Text that begins with it gets a second one. */
const MARK = '\0';
const ESCAPED_MARK = '\\u0000';

export interface ServerMessage {
  readonly type: MessageType;
  readonly nsp: string;
  readonly uid: string;
  /** The sending server's id, even if `uid` is NO_PEER. Absent from an emitter. */
  readonly server?: string;
  readonly data?: MessageData | undefined;
  /** True if an earlier broadcast of this server may not have reached the store. */
  readonly isAfterGap?: true | undefined;
}

export interface MessageData {
  readonly requestId?: string | undefined;
  readonly opts?: { readonly rooms: Room[]; readonly except: Room[]; readonly flags?: BroadcastFlags | undefined };
  readonly packet?: unknown;
  readonly rooms?: Room[];
  readonly close?: boolean;
  readonly clientCount?: number;
  readonly sockets?: unknown[];
  /** The sender's key, in a request for sockets and in an encrypted response. */
  readonly publicKey?: string;
  /** True if the list in `part` is not compressed. */
  readonly isShort?: boolean;
  /** A piece of a list of sockets, and whether more pieces follow. */
  readonly part?: Uint8Array;
  readonly hasMore?: boolean;
  /** The reason why the server cannot send its sockets. */
  readonly error?: string;
  /** True if the responding server lacks the namespace. */
  readonly isAbsent?: boolean;
}

export function encode(value: unknown): string {
  return JSON.stringify(value, replaceBytes);
}

export function decode(bytes: Buffer): unknown {
  const json = bytes.toString();
  // A reviver makes the parser several times slower.
  return json.includes(ESCAPED_MARK) ? JSON.parse(json, reviveBytes) : JSON.parse(json);
}

function replaceBytes(this: Readonly<Record<string, unknown>>, key: string, converted: unknown): unknown {
  // A Buffer's toJSON() has already run, so only its holder still has the bytes.
  const value = ArrayBuffer.isView(this[key]) ? this[key] : converted;
  const view = isAnyArrayBuffer(value) ? new Uint8Array(value) : value;
  if (ArrayBuffer.isView(view)) {
    return MARK + Buffer.from(view.buffer, view.byteOffset, view.byteLength).toString('base64');
  }
  return typeof value === 'string' && value.startsWith(MARK) ? MARK + value : value;
}

function reviveBytes(_key: string, value: unknown): unknown {
  if (typeof value !== 'string' || !value.startsWith(MARK)) return value;
  return value[1] === MARK ? value.slice(1) : Buffer.from(value.slice(1), 'base64');
}
