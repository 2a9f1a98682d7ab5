/**
 * The container format of backup files: compression, and either encryption or a checksum
 * (docs/internals/backup-format.md).
 */
import { createHash } from 'node:crypto';
import { type BackupCodec, GCM_TAG_BYTES } from '../common/codec.js';
import { damagedFileError, fileError } from '../common/errors.js';
import { type BackupKey, KEY_ID_BYTES } from './keys.js';

export const FORMAT_VERSION = 1;
/** The format of a log file whose last time mark is unapplied. A reader of format 1 would take that mark for damage. */
export const UNAPPLIED_LOG_FORMAT = 2;

const MAGIC = Buffer.from('QUORBAK\n');
const FORMAT_OFFSET = 8;
const FLAGS_OFFSET = 9;
const SIZE_OFFSET = 10;
const NAME_DIGEST_OFFSET = 14;
const KEY_ID_OFFSET = 22;
/** The position of the salt, or of the checksum in a file that is not encrypted. */
const SALT_OFFSET = KEY_ID_OFFSET + KEY_ID_BYTES;
const SALT_BYTES = 32;
const HEADER_BYTES = SALT_OFFSET + SALT_BYTES;
const FLAG_COMPRESSED = 1;
const FLAG_ENCRYPTED = 2;

/** The most bytes that the envelope adds to its content. */
export const ENVELOPE_BYTES: number = HEADER_BYTES + GCM_TAG_BYTES;

export interface SealOptions {
  /** The first key encrypts new files. Without keys, nothing is encrypted. */
  readonly keys: readonly BackupKey[];
  readonly codec: BackupCodec;
  readonly randomBytes: (count: number) => Uint8Array;
}

/**
 * A file that is ready for the bucket. Keep it until the put has succeeded, because a retry must send the same bytes.
 */
export interface SealedFile {
  readonly name: string;
  readonly bytes: Uint8Array;
  /** Hash of the content before compression and encryption, in hexadecimal. */
  readonly sha256: string;
  readonly contentBytes: number;
}

export interface OpenedFile {
  readonly content: Uint8Array;
  readonly sha256: string;
  /** Undefined if the file is not encrypted. */
  readonly keyId: string | undefined;
  readonly format: number;
}

/**
 * A short hash of the file's name, which distinguishes a renamed file from a damaged one. The GCM tag or checksum
 * covers the whole name.
 */
function nameDigest(name: string): Buffer {
  return createHash('sha256')
    .update(name)
    .digest()
    .subarray(0, KEY_ID_OFFSET - NAME_DIGEST_OFFSET);
}

function checksum(header: Buffer, name: string, sha256: string): Buffer {
  return createHash('sha256').update(header.subarray(0, SALT_OFFSET)).update(name).update(sha256, 'hex').digest();
}

function additionalData(header: Buffer, name: string): Buffer {
  return Buffer.concat([header, Buffer.from(name)]);
}

/** Compresses a file's content, and encrypts it or adds a checksum. */
export async function seal(
  options: SealOptions,
  name: string,
  content: Uint8Array,
  format: number = FORMAT_VERSION,
): Promise<SealedFile> {
  const { codec, keys } = options;
  const [key] = keys;
  const sha256 = await codec.sha256(content);
  const compressed = await codec.compress(content);
  const isCompressed = compressed.length < content.length;
  const body = isCompressed ? compressed : content;

  const bytes = Buffer.allocUnsafeSlow(body.length + (key === undefined ? HEADER_BYTES : ENVELOPE_BYTES));
  const header = bytes.subarray(0, HEADER_BYTES).fill(0);
  header.set(MAGIC);
  header[FORMAT_OFFSET] = format;
  header[FLAGS_OFFSET] = (isCompressed ? FLAG_COMPRESSED : 0) | (key === undefined ? 0 : FLAG_ENCRYPTED);
  header.writeUInt32LE(content.length, SIZE_OFFSET);
  header.set(nameDigest(name), NAME_DIGEST_OFFSET);

  if (key === undefined) {
    header.set(checksum(header, name, sha256), SALT_OFFSET);
    await codec.inSlices(body, (slice, offset) => bytes.set(slice, HEADER_BYTES + offset));
  } else {
    const salt = options.randomBytes(SALT_BYTES);
    header.write(key.id, KEY_ID_OFFSET, 'hex');
    header.set(salt, SALT_OFFSET);
    await codec.encrypt(key.forFile(salt), additionalData(header, name), body, bytes.subarray(HEADER_BYTES));
  }

  return { name, bytes, sha256, contentBytes: content.length };
}

function checkedHeader(name: string, bytes: Uint8Array): Buffer {
  if (bytes.length < HEADER_BYTES) throw damagedFileError(name, `it is only ${bytes.length} bytes long`);
  const header = Buffer.from(bytes.subarray(0, HEADER_BYTES));
  if (!MAGIC.equals(header.subarray(0, FORMAT_OFFSET))) {
    throw fileError('foreign', name, 'is not a Quorate backup file');
  }
  const format = header.readUInt8(FORMAT_OFFSET);
  if (format !== FORMAT_VERSION && format !== UNAPPLIED_LOG_FORMAT) throw unsupportedFormatError(name, format);
  if (!nameDigest(name).equals(header.subarray(NAME_DIGEST_OFFSET, KEY_ID_OFFSET))) {
    throw fileError('foreign', name, 'was written under a different name, or its header is damaged');
  }
  return header;
}

export function unsupportedFormatError(name: string, format: number): Error {
  const problem = `has format ${format}, which this release cannot read: use a newer release, unless the file is damaged`;
  return fileError('unsupported', name, problem);
}

function keyFor(keys: readonly BackupKey[], name: string, header: Buffer): BackupKey | undefined {
  if ((header.readUInt8(FLAGS_OFFSET) & FLAG_ENCRYPTED) === 0) {
    if (header.subarray(KEY_ID_OFFSET, SALT_OFFSET).some(Boolean)) {
      throw damagedFileError(name, 'it is marked as unencrypted, but has a key id');
    }
    if (keys.length === 0) return undefined;
    // An unencrypted file is refused, because anybody who can write to the bucket could have forged it.
    throw fileError('plain', name, 'is not encrypted, although a key is set');
  }

  const id = header.toString('hex', KEY_ID_OFFSET, SALT_OFFSET);
  const key = keys.find((one) => one.id === id);
  if (key !== undefined) return key;

  const given =
    keys.length === 0 ? 'no key is set' : `the configured key ids are ${keys.map((one) => one.id).join(', ')}`;
  throw fileError('wrong-key', name, `is encrypted with the key whose id is ${id}, but ${given}`);
}

export async function unseal(
  { keys, codec }: SealOptions,
  name: string,
  bytes: Uint8Array,
  contentBytesMax: number,
): Promise<OpenedFile> {
  const header = checkedHeader(name, bytes);
  const key = keyFor(keys, name, header);
  const size = header.readUInt32LE(SIZE_OFFSET);
  if (size > contentBytesMax) {
    throw damagedFileError(name, `its declared size of ${size} bytes exceeds the limit of ${contentBytesMax}`);
  }

  const salt = header.subarray(SALT_OFFSET);
  let content = bytes.subarray(HEADER_BYTES);
  if (key !== undefined) {
    content = await codec.decrypt(key.forFile(salt), additionalData(header, name), content).catch(() => {
      throw damagedFileError(name, 'its authentication tag does not match');
    });
  }
  if ((header.readUInt8(FLAGS_OFFSET) & FLAG_COMPRESSED) !== 0) {
    content = await codec.decompress(content, size).catch(() => {
      throw damagedFileError(name, `it does not decompress to ${size} bytes`);
    });
  }

  if (content.length !== size) {
    throw damagedFileError(name, `it has ${content.length} bytes of content instead of ${size}`);
  }
  const sha256 = await codec.sha256(content);
  if (key === undefined && !checksum(header, name, sha256).equals(salt)) {
    throw damagedFileError(name, 'its checksum does not match');
  }
  return { content, sha256, keyId: key?.id, format: header.readUInt8(FORMAT_OFFSET) };
}
