/**
 * Decodes frames into peer messages. Frames have checksums, so a decoding failure means that the peer is faulty or
 * newer. The resulting WireError closes the connection.
 *
 * Log entries are long-lived, so their data is copied into one shared buffer per frame. All other byte ranges
 * (forwarded commands and replies, snapshot chunks) are views into the frame. Use copyBytes() to keep them.
 */

import type { ByteReader } from '@quorate/common/byte-reader';
import type { ConfigState, Entry, MemberId, SnapshotMetadata } from '@quorate/raft';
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
import { WireError } from './error.js';
import { type HashMessage, type PeerMessage, REASON_CHARS_MAX, type WireMessage } from './messages.js';
import { frameReader, readShortString } from './reader.js';

const RAFT_TYPES: ReadonlyMap<number, WireMessage['type']> = new Map(
  Object.entries(RAFT_CODES).map(([type, code]) => [code, type as WireMessage['type']]),
);
/** The smallest entry header: one byte of flags and one byte of length. */
const ENTRY_HEADER_BYTES_MIN = 2;
const MEMBER_BYTES_MIN = 1;
const NO_BYTES: Uint8Array = new Uint8Array(0);

/** A frame's sender and receiver. They come from the connection, not from the frame. */
export interface FrameParties {
  readonly from: MemberId;
  readonly to: MemberId;
}

/** Decodes a frame. Throws a WireError unless the frame is valid output of encodePeerMessage(). */
export function decodePeerMessage(platform: Platform, frame: Uint8Array, parties: FrameParties): PeerMessage {
  const reader = frameReader(frame);
  const code = reader.byte();
  const type = RAFT_TYPES.get(code);
  const message: PeerMessage =
    type === undefined
      ? readPeer(platform, reader, code)
      : { kind: 'raft', message: readRaft(platform, reader, type, parties) };
  reader.finish();
  return message;
}

/** Copies bytes out of a frame, so that they stay valid longer than the frame. */
export function copyBytes(platform: Platform, bytes: Uint8Array): Uint8Array {
  const copy = platform.allocate(bytes.length);
  copy.set(bytes);
  return copy;
}

export function readConfigState(reader: ByteReader): ConfigState {
  return {
    voters: readMembers(reader),
    learners: readMembers(reader),
    votersOutgoing: readMembers(reader),
    learnersNext: readMembers(reader),
    autoLeave: reader.boolean(),
  };
}

function readPeer(platform: Platform, reader: ByteReader, code: number): PeerMessage {
  switch (code) {
    case PEER_CODES.forward:
      return { kind: 'forward', requestId: reader.varint(), body: reader.rest() };

    case PEER_CODES['forward-reply']:
      return {
        kind: 'forward-reply',
        requestId: reader.varint(),
        status: readStatus(reader, FORWARD_STATUSES),
        reason: readShortString(reader, platform, REASON_CHARS_MAX, 'reason'),
        body: reader.rest(),
      };

    case PEER_CODES['snapshot-begin']:
      return {
        kind: 'snapshot-begin',
        transferId: reader.varint(),
        term: reader.varint(),
        totalBytesEstimate: reader.varint(),
        metadata: readSnapshotMetadata(reader),
      };

    case PEER_CODES['snapshot-chunk']:
      return {
        kind: 'snapshot-chunk',
        transferId: reader.varint(),
        offset: reader.varint(),
        last: reader.boolean(),
        bytes: reader.rest(),
      };

    case PEER_CODES['snapshot-ack']:
      return {
        kind: 'snapshot-ack',
        transferId: reader.varint(),
        offset: reader.varint(),
        status: readStatus(reader, ACK_STATUSES),
      };

    case PEER_CODES['priority-request']:
      return { kind: 'priority-request' };
    case PEER_CODES.priority:
      return { kind: 'priority', priority: reader.byte(), isWilling: reader.boolean(), index: reader.varint() };
    case PEER_CODES['check-request']:
      return { kind: 'check-request', index: reader.varint() };
    case PEER_CODES['hash-request']:
      return { kind: 'hash-request', index: reader.varint() };
    case PEER_CODES.hash:
      return readHash(reader);
    case PEER_CODES['date-request']:
      return { kind: 'date-request', requestId: reader.varint() };
    case PEER_CODES.date:
      return { kind: 'date', requestId: reader.varint(), dateMs: reader.varint() };
    default:
      throw new WireError(`unknown message code ${code}`);
  }
}

function readHash(reader: ByteReader): HashMessage {
  const index = reader.varint();
  const code = reader.byte();
  const status = code === HASH_WITH_ORIGIN ? 'done' : HASH_STATUSES[code];
  if (status === undefined) throw new WireError(`unknown status code ${code}`);
  const message = { kind: 'hash', index, status, hash: reader.varint() } as const;
  if (code !== HASH_WITH_ORIGIN) return message;
  const copiedIndex = reader.varint();
  const agreedIndex = reader.varint();
  const sources: number[] = [];
  for (let left = reader.varint(); left > 0; left -= 1) sources.push(reader.varint());
  return { ...message, origin: { sources, copiedIndex, agreedIndex } };
}

function readRaft(
  platform: Platform,
  reader: ByteReader,
  type: WireMessage['type'],
  { from, to }: FrameParties,
): WireMessage {
  const term = reader.varint();
  switch (type) {
    case 'append': {
      const previousIndex = reader.varint();
      const previousTerm = reader.varint();
      const commit = reader.varint();
      const entries = readEntries(platform, reader, previousIndex, previousTerm);
      return { type, from, to, term, previousIndex, previousTerm, entries, commit };
    }

    case 'append-response':
      return {
        type,
        from,
        to,
        term,
        index: reader.varint(),
        rejected: reader.boolean(),
        hintIndex: reader.varint(),
        hintTerm: reader.varint(),
      };

    case 'heartbeat':
      return { type, from, to, term, commit: reader.varint(), readContext: reader.varint() };
    case 'heartbeat-response':
      return { type, from, to, term, readContext: reader.varint() };

    case 'vote':
    case 'pre-vote':
      return {
        type,
        from,
        to,
        term,
        lastIndex: reader.varint(),
        lastTerm: reader.varint(),
        transfer: reader.boolean(),
      };

    case 'vote-response':
    case 'pre-vote-response':
      return { type, from, to, term, granted: reader.boolean() };
    case 'timeout-now':
      return { type, from, to, term };
    case 'transfer-leader':
      return { type, from, to, term, transferee: reader.varint() };
    case 'read-index':
      return { type, from, to, term, context: reader.varint() };
    case 'read-index-response':
      return { type, from, to, term, context: reader.varint(), index: reader.varint() };
    default:
      throw new WireError(`unknown message type ${String(type satisfies never)}`);
  }
}

function readEntries(
  platform: Platform,
  reader: ByteReader,
  previousIndex: number,
  previousTerm: number,
): readonly Entry[] {
  const count = reader.count(ENTRY_HEADER_BYTES_MIN, 'entries');
  if (count === 0) return [];
  if (!Number.isSafeInteger(previousIndex + count)) throw new WireError('entry index exceeds the maximum safe integer');

  const entries: { index: number; term: number; type: Entry['type']; data: Uint8Array }[] = [];
  const lengths: number[] = [];
  let term = 0;
  let dataBytes = 0;
  for (let position = 0; position < count; position += 1) {
    const bits = reader.byte();
    if (bits > (ENTRY_CONFIG_BIT | ENTRY_TERM_BIT)) throw new WireError(`invalid entry flags: ${bits}`);

    if ((bits & ENTRY_TERM_BIT) !== 0) {
      const termBefore = term;
      term = reader.varint();
      if (term <= termBefore) {
        throw new WireError(`a new entry term must be greater than the previous term: got ${term} after ${termBefore}`);
      }
    }
    if (position === 0 && term < previousTerm) {
      throw new WireError(`entry term ${term} is lower than the previous term ${previousTerm}`);
    }

    const length = reader.varint();
    dataBytes += length;
    // Check the total length after each entry, not just at the end. Otherwise corrupt lengths could push the sum beyond
    // 2^53.
    if (dataBytes > reader.remaining) throw new WireError('entry data extends past the end of the frame');

    const type = (bits & ENTRY_CONFIG_BIT) === 0 ? 'normal' : 'config';
    entries.push({ index: previousIndex + 1 + position, term, type, data: NO_BYTES });
    lengths.push(length);
  }

  const block = copyBytes(platform, reader.view(dataBytes));
  const { buffer } = block;
  let offset = block.byteOffset;
  for (let position = 0; position < count; position += 1) {
    const length = lengths[position] as number;
    (entries[position] as { data: Uint8Array }).data = new Uint8Array(buffer, offset, length);
    offset += length;
  }
  return entries;
}

function readSnapshotMetadata(reader: ByteReader): SnapshotMetadata {
  return { index: reader.varint(), term: reader.varint(), config: readConfigState(reader) };
}

function readMembers(reader: ByteReader): readonly MemberId[] {
  const count = reader.count(MEMBER_BYTES_MIN, 'members');
  const members: MemberId[] = [];
  let before = 0;
  for (let position = 0; position < count; position += 1) {
    const member = reader.varint();
    if (member <= before) {
      throw new WireError(`member ids in a configuration must be in ascending order: got ${member} after ${before}`);
    }
    members.push(member);
    before = member;
  }
  return members;
}

function readStatus<Status>(reader: ByteReader, statuses: readonly Status[]): Status {
  const code = reader.byte();
  const status = statuses[code];
  if (status === undefined) throw new WireError(`unknown status code ${code}`);
  return status;
}
