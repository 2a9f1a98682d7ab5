/** Carries the response to fetchSockets(). A list travels compressed, encrypted, and in parts that each fit a write. */
import { deflateSync, inflateSync } from 'node:zlib';
import { decode, encode, type MessageData } from './messages.js';
import type { Sealer } from './sealing.js';

/** Maximum size of one server's list as JSON. The limit keeps one call from replacing the store's whole history. */
const LIST_MIB_MAX = 32;
const LIST_BYTES_MAX = LIST_MIB_MAX * 2 ** 20;
const PART_BYTES_MAX = 256 * 1024;
/** Size as JSON above which compression is worth its time. Each list takes room in the store's history. */
const SHORT_BYTES_MAX = 4 * 1024;

export interface LocalSocket {
  readonly id: string;
  readonly handshake: object;
  readonly rooms: ReadonlySet<string>;
  readonly data: unknown;
}

export function detailsOf({ id, handshake, rooms, data }: LocalSocket): object {
  // express-session adds its store to the handshake, and that store may have circular references.
  return { id, handshake: { ...handshake, sessionStore: undefined }, rooms: [...rooms], data };
}

/**
 * Returns the responses that carry a list, or one that says why the list cannot travel. `requester` is the public key
 * of the server that asks, which one of the previous release lacks.
 */
export function responsesOf(sockets: unknown[], sealer: Sealer, requester?: string): readonly MessageData[] {
  let json: Buffer;
  try {
    json = Buffer.from(encode(sockets));
  } catch (error) {
    return [{ error: `cannot encode its sockets: ${String(error)}` }];
  }

  if (json.length > LIST_BYTES_MAX) {
    const size = `${sockets.length} matching sockets of ${Math.ceil(json.length / 2 ** 20)} MiB`;
    return [
      { error: `has ${size}, and the limit is ${LIST_MIB_MAX} MiB: select a room, or ask with serverSideEmit()` },
    ];
  }

  const isShort = json.length <= SHORT_BYTES_MAX;
  if (isShort && requester === undefined) return [{ sockets }];
  const plain = isShort ? json : deflateSync(json, { level: 1 });
  // JSON.stringify() would first turn a Buffer into an array of numbers.
  const packed = new Uint8Array(requester === undefined ? plain : sealer.seal(plain, requester));
  const count = Math.ceil(packed.length / PART_BYTES_MAX);
  return Array.from({ length: count }, (_, at) => ({
    part: packed.subarray(at * PART_BYTES_MAX, (at + 1) * PART_BYTES_MAX),
    hasMore: at < count - 1,
    ...(requester !== undefined && { publicKey: sealer.publicKey, isShort }),
  }));
}

/** Returns a function that adds the sockets of each server's responses to `all`. */
export function collectInto(all: unknown[], sealer: Sealer): (data: MessageData, from: string) => void {
  const partsByServer = new Map<string, Uint8Array[]>();

  return ({ sockets = [], part, hasMore, error, publicKey, isShort }, from) => {
    if (error !== undefined) throw new Error(`fetchSockets() failed, because another server ${error}`);
    for (const socket of sockets) all.push(socket);
    if (part === undefined) return;

    const parts = [...(partsByServer.get(from) ?? []), part];
    partsByServer.set(from, parts);
    if (hasMore === true) return;
    // Both the decryption and the decompression reveal a part that a gap has swallowed.
    const plain = publicKey === undefined ? Buffer.concat(parts) : sealer.unseal(Buffer.concat(parts), publicKey);
    const json = isShort === true ? plain : inflateSync(plain, { maxOutputLength: LIST_BYTES_MAX });
    for (const socket of decode(json) as unknown[]) all.push(socket);
  };
}
