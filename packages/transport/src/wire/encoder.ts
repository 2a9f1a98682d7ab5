/**
 * Encodes peer messages into frames: lists of chunks that the network writes one after another.
 *
 * An append message has a table of entry headers, followed by the entries' data (docs/internals/wire-format.md). The
 * data of a small entry is copied, because copying is cheaper than writing one more chunk to the socket. An entry with
 * VIEW_BYTES_MIN bytes or more is sent as a separate chunk and is not copied.
 *
 * The leader sends the same entries to every follower, so the encoder caches its most recently encoded blocks of
 * entries. Cache lookups compare entries by identity, at about a nanosecond per entry. Entries are immutable, so cached
 * blocks stay valid.
 */
import type { AppendMessage, ConfigState, Entry } from '@quorate/raft';
import type { Platform } from '@quorate/state-machine';
import {
  ACK_STATUSES,
  ENTRY_CONFIG_BIT,
  ENTRY_TERM_BIT,
  FORWARD_STATUSES,
  HASH_STATUSES,
  HASH_WITH_ORIGIN,
  PEER_CODES,
  RAFT_CODES,
} from './codes.js';
import { type HashMessage, type PeerMessage, REASON_CHARS_MAX, type WireMessage } from './messages.js';
import { WireWriter } from './writer.js';

/** Entry data of at least this size is sent as a separate chunk instead of being copied. */
const VIEW_BYTES_MIN = 2048;
/** Number of encoded entry blocks to cache. Followers at different log positions need different blocks. */
const CACHED_BLOCKS_MAX = 4;

interface EntriesBlock {
  readonly entries: readonly Entry[];
  readonly chunks: readonly Uint8Array[];
}

/** Encodes messages one after another. Keep one encoder per member. */
export class PeerEncoder {
  readonly #platform: Platform;
  readonly #writer: WireWriter;
  /** Cached blocks of encoded entries, most recent first. */
  #blocks: EntriesBlock[] = [];

  constructor(platform: Platform) {
    this.#platform = platform;
    this.#writer = new WireWriter(platform);
  }

  /**
   * Encodes a message as a list of chunks, some of which may share memory with the message. Throws a RangeError if
   * entry indexes have a gap, entry terms decrease, or a number is not a safe integer.
   */
  encode(message: PeerMessage): readonly Uint8Array[] {
    this.#writer.discard();
    const writer = this.#writer;
    switch (message.kind) {
      case 'raft':
        return this.#raft(message.message);

      case 'forward':
        writer.u8(PEER_CODES.forward);
        writer.varint(message.requestId);
        return [writer.take(), message.body];

      case 'forward-reply':
        writer.u8(PEER_CODES['forward-reply']);
        writer.varint(message.requestId);
        writer.u8(codeOf(FORWARD_STATUSES, message.status));
        writer.shortString(message.reason, REASON_CHARS_MAX);
        return [writer.take(), message.body];

      case 'snapshot-begin':
        writer.u8(PEER_CODES['snapshot-begin']);
        writer.varint(message.transferId);
        writer.varint(message.term);
        writer.varint(message.totalBytesEstimate);
        writer.varint(message.metadata.index);
        writer.varint(message.metadata.term);
        writeConfigState(writer, message.metadata.config);
        return [writer.take()];

      case 'snapshot-chunk':
        writer.u8(PEER_CODES['snapshot-chunk']);
        writer.varint(message.transferId);
        writer.varint(message.offset);
        writer.flag(message.last);
        return [writer.take(), message.bytes];

      case 'snapshot-ack':
        writer.u8(PEER_CODES['snapshot-ack']);
        writer.varint(message.transferId);
        writer.varint(message.offset);
        writer.u8(codeOf(ACK_STATUSES, message.status));
        return [writer.take()];

      case 'priority-request':
        writer.u8(PEER_CODES['priority-request']);
        return [writer.take()];

      case 'priority':
        writer.u8(PEER_CODES.priority);
        writer.u8(message.priority);
        writer.flag(message.isWilling);
        writer.varint(message.index);
        return [writer.take()];

      case 'check-request':
      case 'hash-request':
      case 'hash':
        writer.u8(PEER_CODES[message.kind]);
        writer.varint(message.index);
        if (message.kind === 'hash') writeHash(writer, message);
        return [writer.take()];

      case 'date-request':
      case 'date':
        writer.u8(PEER_CODES[message.kind]);
        writer.varint(message.requestId);
        if (message.kind === 'date') writer.varint(message.dateMs);
        return [writer.take()];

      default:
        throw unknownMessage(message);
    }
  }

  #raft(message: WireMessage): readonly Uint8Array[] {
    const writer = this.#writer;
    writer.u8(RAFT_CODES[message.type]);
    writer.varint(message.term);
    if (message.type === 'append') return this.#append(message);
    writeRaftFields(writer, message);
    return [writer.take()];
  }

  #append(message: AppendMessage): readonly Uint8Array[] {
    const writer = this.#writer;
    writer.varint(message.previousIndex);
    writer.varint(message.previousTerm);
    writer.varint(message.commit);

    const first = message.entries[0];
    if (first === undefined) {
      writer.varint(0);
      return [writer.take()];
    }

    if (first.index !== message.previousIndex + 1 || first.term < message.previousTerm) {
      throw new RangeError(
        `entry ${first.index} (term ${first.term}) cannot follow ` +
          `entry ${message.previousIndex} (term ${message.previousTerm})`,
      );
    }

    const head = writer.take();
    return [head, ...this.#block(message.entries)];
  }

  #block(entries: readonly Entry[]): readonly Uint8Array[] {
    for (const block of this.#blocks) if (sameEntries(block.entries, entries)) return block.chunks;
    const block: EntriesBlock = { entries, chunks: encodeEntries(this.#platform, this.#writer, entries) };
    this.#blocks = [block, ...this.#blocks.slice(0, CACHED_BLOCKS_MAX - 1)];
    return block.chunks;
  }
}

/** Encodes a single message with a temporary encoder. */
export function encodePeerMessage(platform: Platform, message: PeerMessage): readonly Uint8Array[] {
  return new PeerEncoder(platform).encode(message);
}

export function writeConfigState(writer: WireWriter, config: ConfigState): void {
  for (const members of [config.voters, config.learners, config.votersOutgoing, config.learnersNext]) {
    writer.varint(members.length);
    let before = 0;
    for (const member of members) {
      if (member <= before) {
        throw new RangeError(`member ids in a configuration must be in ascending order: got ${member} after ${before}`);
      }
      writer.varint(member);
      before = member;
    }
  }
  writer.flag(config.autoLeave);
}

function writeRaftFields(writer: WireWriter, message: Exclude<WireMessage, AppendMessage>): void {
  switch (message.type) {
    case 'append-response':
      writer.varint(message.index);
      writer.flag(message.rejected);
      writer.varint(message.hintIndex);
      writer.varint(message.hintTerm);
      return;

    case 'heartbeat':
      writer.varint(message.commit);
      writer.varint(message.readContext);
      return;

    case 'heartbeat-response':
      writer.varint(message.readContext);
      return;

    case 'vote':
    case 'pre-vote':
      writer.varint(message.lastIndex);
      writer.varint(message.lastTerm);
      writer.flag(message.transfer);
      return;

    case 'vote-response':
    case 'pre-vote-response':
      writer.flag(message.granted);
      return;

    case 'timeout-now':
      return;

    case 'transfer-leader':
      writer.varint(message.transferee);
      return;

    case 'read-index':
      writer.varint(message.context);
      return;

    case 'read-index-response':
      writer.varint(message.context);
      writer.varint(message.index);
      return;

    default:
      throw unknownMessage(message);
  }
}

/** Encodes log entries in three parts: the number of entries, a table of entry headers, and the entries' data. */
function encodeEntries(platform: Platform, writer: WireWriter, entries: readonly Entry[]): readonly Uint8Array[] {
  writer.varint(entries.length);

  let index = (entries[0] as Entry).index;
  let term = 0;
  let dataBytes = 0;
  for (const entry of entries) {
    if (entry.index !== index || entry.term < term) {
      throw new RangeError(
        `unexpected entry ${entry.index} of term ${entry.term}: expected entry ${index} of term ${term} or later`,
      );
    }

    writer.u8((entry.type === 'config' ? ENTRY_CONFIG_BIT : 0) | (entry.term === term ? 0 : ENTRY_TERM_BIT));
    if (entry.term !== term) writer.varint(entry.term);
    writer.varint(entry.data.length);
    dataBytes += entry.data.length;
    index += 1;
    term = entry.term;
  }

  if (dataBytes < VIEW_BYTES_MIN) {
    // The data is small, so append it to the writer's buffer instead of allocating a separate chunk.
    for (const { data } of entries) writer.bytes(data);
    return [writer.take()];
  }
  return gather(platform, writer.take(), entries);
}

/**
 * Copies the table of entry headers and the data of small entries into as few chunks as possible. The data of a large
 * entry becomes its own chunk and is not copied.
 */
function gather(platform: Platform, table: Uint8Array, entries: readonly Entry[]): readonly Uint8Array[] {
  let copiedBytes = table.length;
  for (const { data } of entries) if (data.length < VIEW_BYTES_MIN) copiedBytes += data.length;
  const copied = platform.allocate(copiedBytes);
  copied.set(table);

  const chunks: Uint8Array[] = [];
  let start = 0;
  let offset = table.length;
  for (const { data } of entries) {
    if (data.length < VIEW_BYTES_MIN) {
      copied.set(data, offset);
      offset += data.length;
      continue;
    }
    if (offset > start) chunks.push(copied.subarray(start, offset));
    chunks.push(data);
    start = offset;
  }

  if (offset > start) chunks.push(copied.subarray(start, offset));
  return chunks;
}

function sameEntries(a: readonly Entry[], b: readonly Entry[]): boolean {
  if (a.length !== b.length) return false;
  for (let at = 0; at < a.length; at += 1) if (a[at] !== b[at]) return false;
  return true;
}

function unknownMessage(message: never): RangeError {
  return new RangeError(`unknown message: ${JSON.stringify(message)}`);
}

function writeHash(writer: WireWriter, { status, hash, origin }: HashMessage): void {
  writer.u8(origin === undefined ? codeOf(HASH_STATUSES, status) : HASH_WITH_ORIGIN);
  writer.varint(hash);
  if (origin === undefined) return;
  const { copiedIndex, agreedIndex, sources } = origin;
  for (const value of [copiedIndex, agreedIndex, sources.length, ...sources]) writer.varint(value);
}

/** Returns the numeric code that encodes `name` in a frame: its index in `names`. */
function codeOf<Name extends string>(names: readonly Name[], name: Name): number {
  const code = names.indexOf(name);
  if (code < 0) throw new RangeError(`unknown status ${name}: expected one of ${names.join(', ')}`);
  return code;
}
