/**
 * The identity of a data directory: a small JSON file with a checksum, readable by operators and replaced as a whole.
 *
 * The cluster id and member id are 0 until the member joins a cluster. After that, every log segment also records these
 * two ids.
 */

import { assert } from '@quorate/common/assert';
import type { Disk, DiskDone, Platform } from '@quorate/io';
import { WalError } from './format/errors.js';
import { FORMAT_VERSION } from './format/segment.js';
import { inOrder } from './steps.js';

export const IDENTITY_FILE = 'identity.json';
/** File with the identity that the member had before it was removed from its cluster and set its data aside. */
export const FORMER_IDENTITY_FILE = 'former-identity.json';
const TEMPORARY_FILE: string = `${IDENTITY_FILE}.tmp`;
export const IDENTITY_BYTES_MAX: number = 64 * 1024;

export interface Identity {
  /** The cluster's id, or 0 until the member has joined a cluster. */
  readonly clusterId: number;
  /** The member's id, or 0 until the member has joined a cluster. */
  readonly memberId: number;
  readonly name: string;
  /** Random id that distinguishes this data directory from the member's earlier data directories. */
  readonly instance: string;
}

const UTF16_ASCII_MAX = 0x7e;
const ASCII_SPACE = 0x20;

/** JSON with everything outside printable ASCII escaped, so that each char is one byte. */
function asciiJson(value: unknown): string {
  let text = '';
  for (const char of JSON.stringify(value, undefined, 2).split('')) {
    const code = char.charCodeAt(0);
    const plain = (code >= ASCII_SPACE && code <= UTF16_ASCII_MAX) || char === '\n';
    text += plain ? char : `\\u${code.toString(16).padStart(4, '0')}`;
  }
  return `${text}\n`;
}

function encode(platform: Platform, text: string): Uint8Array {
  const bytes = platform.allocate(text.length);
  platform.writeLatin1(text, bytes, 0);
  return bytes;
}

/** Returns the fields that the checksum covers, which is every field but the checksum itself. */
function fields(identity: Identity): Readonly<Record<string, unknown>> {
  const { clusterId, memberId, name, instance } = identity;
  return { formatVersion: FORMAT_VERSION, clusterId, memberId, name, instance };
}

function checksum(platform: Platform, identity: Identity): string {
  return platform
    .crc32(encode(platform, asciiJson(fields(identity))), 0)
    .toString(16)
    .padStart(8, '0');
}

/**
 * Reads the data directory's identity. Returns undefined for a new directory. Throws a WalError with code `version` or
 * `corrupt` if the identity file is unusable.
 */
export function readIdentity(disk: Disk, platform: Platform, file: string = IDENTITY_FILE): Identity | undefined {
  if (!disk.list('').includes(file)) return undefined;
  return decodeIdentity(platform, disk.read(file, 0, IDENTITY_BYTES_MAX), file);
}

export function decodeIdentity(platform: Platform, bytes: Uint8Array, file: string): Identity {
  const damaged = (detail: string): WalError => new WalError('corrupt', file, 0, detail);

  let parsed: unknown;
  try {
    parsed = JSON.parse(platform.latin1(bytes, 0, bytes.length));
  } catch {
    throw damaged('not JSON');
  }
  if (typeof parsed !== 'object' || parsed === null) throw damaged('the file does not contain a JSON object');

  const found = parsed as Readonly<Record<string, unknown>>;
  const { formatVersion, clusterId, memberId, name, instance } = found;
  if (typeof formatVersion === 'number' && formatVersion !== FORMAT_VERSION) {
    const detail = `unsupported format version ${formatVersion}: expected ${FORMAT_VERSION}`;
    throw new WalError('version', file, 0, detail);
  }

  const valid = isId(clusterId) && isId(memberId) && typeof name === 'string' && typeof instance === 'string';
  if (!valid) throw damaged('a field is missing or of the wrong type');
  const identity: Identity = { clusterId, memberId, name, instance };

  // Compare the whole text, not only the parsed values: any difference is damage.
  const expected = asciiJson({ ...fields(identity), checksum: checksum(platform, identity) });
  if (platform.latin1(bytes, 0, bytes.length) !== expected) throw damaged('checksum does not match');
  return identity;
}

function isId(value: unknown): value is number {
  return typeof value === 'number' && Number.isSafeInteger(value) && value >= 0;
}

/** Replaces the identity. It is durable when `done` is called without an error. */
export function writeIdentity(disk: Disk, platform: Platform, identity: Identity, done: DiskDone): void {
  assert(isId(identity.clusterId) && isId(identity.memberId), 'ids must be safe integers');
  const text = asciiJson({ ...fields(identity), checksum: checksum(platform, identity) });
  assert(text.length <= IDENTITY_BYTES_MAX, 'the member name or instance id is too long');

  const bytes = encode(platform, text);
  inOrder(
    [
      (next) => disk.create(TEMPORARY_FILE, 0, next),
      (next) => disk.write(TEMPORARY_FILE, 0, [bytes], next),
      (next) => disk.sync(TEMPORARY_FILE, next),
      (next) => disk.rename(TEMPORARY_FILE, IDENTITY_FILE, next),
      (next) => disk.syncDirectory('', next),
    ],
    done,
  );
}
