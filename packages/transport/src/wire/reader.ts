/**
 * Reads the fields of one frame. A frame that is corrupt, or of another version, throws a WireError as soon as it
 * arrives.
 */
import { ByteReader, type FormatErrors } from '@quorate/common/byte-reader';
import type { Platform } from '@quorate/state-machine';
import { WireError } from './error.js';

const ERRORS: FormatErrors = {
  malformed: (problem) => new WireError(problem),
  truncated: () => new WireError('unexpected end of frame'),
};

export function frameReader(frame: Uint8Array): ByteReader {
  return new ByteReader(ERRORS, frame);
}

/** Reads a length-prefixed latin1 string. `what` names the field in error messages. */
export function readShortString(reader: ByteReader, platform: Platform, bytesMax: number, what: string): string {
  const length = reader.varint();
  if (length > bytesMax) reader.fail(`${what} is too long (length ${length}, maximum ${bytesMax})`);
  return length === 0 ? '' : platform.latin1(reader.source, reader.skip(length), reader.position);
}
