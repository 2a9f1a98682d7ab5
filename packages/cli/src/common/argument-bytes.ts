/**
 * Preserves command-line arguments that are not valid UTF-8. Linux allows such arguments, but Node.js replaces their
 * invalid bytes with U+FFFD.
 *
 * Like Python's surrogateescape, this module maps the invalid bytes 0x80 to 0xFF to the lone surrogates U+DC80 to
 * U+DCFF, which never occur in valid text. bytesOfArgument() recovers the original bytes.
 */
import { isUtf8 } from 'node:buffer';
import { readFileSync } from 'node:fs';
import { CliFailure, EXIT } from './io.js';

const REPLACEMENT = '\ufffd';
/**
 * Placeholder for a non-UTF-8 byte in a command-line argument, used if the byte's original value cannot be recovered.
 */
const UNKNOWN_BYTE = '\udfff';
const ESCAPED_BYTE = /([\udc80-\udcff])/u;
const ESCAPE_BASE = 0xdc00;
const SEQUENCE_BYTES_MAX = 4;

/** Arguments of this process after the program's name. */
export function programArguments(): readonly string[] {
  const decoded = process.argv.slice(2);
  if (!decoded.some((text) => text.includes(REPLACEMENT))) return decoded;
  const raw = rawArguments(decoded.length);
  return decoded.map((text, index) => {
    if (!text.includes(REPLACEMENT)) return text;
    const bytes = raw[index];
    return bytes?.toString() === text ? textOfBytes(bytes) : text.replaceAll(REPLACEMENT, UNKNOWN_BYTE);
  });
}

/** The raw bytes of the last `count` arguments. Empty if /proc is unavailable. */
function rawArguments(count: number): readonly Buffer[] {
  try {
    const line = readFileSync('/proc/self/cmdline', 'latin1').replace(/\0$/, '');
    return line
      .split('\0')
      .slice(-count)
      .map((text) => Buffer.from(text, 'latin1'));
  } catch {
    return [];
  }
}

export function textOfBytes(bytes: Buffer): string {
  let text = '';
  let at = 0;
  while (at < bytes.length) {
    const length = sequenceLength(bytes, at);
    text +=
      length === 0 ? String.fromCharCode(ESCAPE_BASE + (bytes[at] as number)) : bytes.toString('utf8', at, at + length);
    at += Math.max(1, length);
  }
  return text;
}

/** Returns the byte length of the UTF-8 character at `at`, or 0 if no valid character starts there. */
function sequenceLength(bytes: Buffer, at: number): number {
  for (let length = 1; length <= SEQUENCE_BYTES_MAX && at + length <= bytes.length; length += 1) {
    if (isUtf8(bytes.subarray(at, at + length))) return length;
  }
  return 0;
}

/** Returns an argument's original bytes. Throws a CliFailure if they could not be recovered. */
export function bytesOfArgument(text: string): Buffer {
  if (text.includes(UNKNOWN_BYTE)) {
    const message =
      `${JSON.stringify(text.replaceAll(UNKNOWN_BYTE, REPLACEMENT))} contains bytes that are not UTF-8, ` +
      'which this system does not support in command-line arguments';
    throw new CliFailure(EXIT.usage, message);
  }
  const parts = text.split(ESCAPED_BYTE);
  return Buffer.concat(
    parts.map((part, index) => (index % 2 === 0 ? Buffer.from(part) : Buffer.from([part.charCodeAt(0) - ESCAPE_BASE]))),
  );
}

/** Whether the argument is valid UTF-8. */
export function isText(argument: string): boolean {
  return !ESCAPED_BYTE.test(argument) && !argument.includes(UNKNOWN_BYTE);
}
