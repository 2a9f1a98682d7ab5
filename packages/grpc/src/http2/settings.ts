/** Encodes and parses SETTINGS frames (RFC 9113 6.5). */
import type { ServerLimits } from '../common/options.js';
import {
  ConnectionError,
  ErrorCode,
  FRAME_BYTES_DEFAULT,
  FRAME_BYTES_LARGEST,
  readU16,
  readU32,
  Setting,
  WINDOW_BYTES_MAX,
  writeU32,
} from '../common/protocol.js';

const ENTRY_BYTES = 6;

/** The peer's settings that matter to this side. An undefined field means that the setting is unchanged. */
export interface PeerSettings {
  readonly headerTableBytes: number | undefined;
  readonly initialWindowBytes: number | undefined;
  readonly streamsMax: number | undefined;
}

/** Builds the payload of the server's initial SETTINGS frame. */
export function serverSettings(limits: ServerLimits): Uint8Array {
  return settingsPayload([
    [Setting.maxConcurrentStreams, limits.callsPerConnectionMax],
    [Setting.initialWindowSize, limits.callWindowBytes],
    [Setting.maxHeaderListSize, limits.headerListBytesMax],
  ]);
}

export function settingsPayload(entries: readonly (readonly [id: number, value: number])[]): Uint8Array {
  const payload = new Uint8Array(entries.length * ENTRY_BYTES);
  for (const [index, [id, value]] of entries.entries()) {
    payload[index * ENTRY_BYTES + 1] = id;
    writeU32(payload, index * ENTRY_BYTES + 2, value);
  }
  return payload;
}

/**
 * Parses a SETTINGS payload.
 * - If a setting repeats, the last value wins.
 * - The header table size is an exception: the smallest value wins, because even a brief reduction evicts table
 *   entries.
 * - MAX_FRAME_SIZE is validated and then ignored, because neither our server nor our client exceeds the default frame
 *   size.
 */
export function parsePeerSettings(bytes: Uint8Array, start: number, end: number): PeerSettings {
  if ((end - start) % ENTRY_BYTES !== 0) {
    throw new ConnectionError(ErrorCode.frameSizeError, 'truncated SETTINGS frame');
  }

  let headerTableBytes: number | undefined;
  let initialWindowBytes: number | undefined;
  let streamsMax: number | undefined;
  for (let at = start; at < end; at += ENTRY_BYTES) {
    const id = readU16(bytes, at);
    const value = readU32(bytes, at + 2);
    if (id === Setting.headerTableSize) {
      headerTableBytes = Math.min(value, headerTableBytes ?? value);
    } else if (id === Setting.enablePush) {
      if (value > 1) throw new ConnectionError(ErrorCode.protocolError, 'SETTINGS_ENABLE_PUSH must be 0 or 1');
    } else if (id === Setting.maxConcurrentStreams) {
      streamsMax = value;
    } else if (id === Setting.initialWindowSize) {
      if (value > WINDOW_BYTES_MAX) {
        throw new ConnectionError(ErrorCode.flowControlError, 'INITIAL_WINDOW_SIZE exceeds 2^31-1');
      }
      initialWindowBytes = value;
    } else if (id === Setting.maxFrameSize) {
      const isAllowed = value >= FRAME_BYTES_DEFAULT && value <= FRAME_BYTES_LARGEST;
      if (!isAllowed) throw new ConnectionError(ErrorCode.protocolError, `invalid MAX_FRAME_SIZE ${value}`);
    }
  }

  return { headerTableBytes, initialWindowBytes, streamsMax };
}
