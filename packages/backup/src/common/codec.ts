/**
 * Hashing, compression and encryption of large inputs without blocking the event loop. Compression runs in Node.js's
 * thread pool. Hashes and ciphers run in slices: Web Crypto would use the pool too, but first copies the whole input on
 * the main thread, which takes about as long.
 */
import { createCipheriv, createDecipheriv, createHash } from 'node:crypto';
import { setImmediate } from 'node:timers/promises';
import { promisify } from 'node:util';
import { brotliCompress, brotliCompressSync, brotliDecompress, brotliDecompressSync, constants } from 'node:zlib';

export const GCM_TAG_BYTES = 16;
/** Bytes that are processed between two pauses, which takes a few milliseconds. */
export const SLICE_BYTES: number = 2 * 1024 * 1024;

/** Every key encrypts one file, so the nonce can be constant. */
const NONCE = new Uint8Array(12);
/** Brotli's quality 1 is faster than zlib's fastest level, and Node.js 20 has no Zstandard. */
const BROTLI_QUALITY = 1;
/**
 * Extra space for the output of an input that does not shrink. With it, zlib fills one buffer and need not join
 * several.
 */
const SLACK_BYTES = 1024;

export class BackupCodec {
  /** The size up to which synchronous compression costs less than a trip to the thread pool. */
  readonly #inlineBytesMax: number;

  constructor(inlineBytesMax: number) {
    this.#inlineBytesMax = inlineBytesMax;
  }

  /** Lets other work run between two slices of a long loop. */
  async pause(): Promise<void> {
    if (this.#inlineBytesMax !== Infinity) await setImmediate();
  }

  async inSlices(bytes: Uint8Array, take: (slice: Uint8Array, offset: number) => unknown): Promise<void> {
    for (let offset = 0; offset < bytes.length; offset += SLICE_BYTES) {
      if (bytes.length > SLICE_BYTES) await this.pause();
      take(bytes.subarray(offset, offset + SLICE_BYTES), offset);
    }
  }

  /** Returns the hash in hexadecimal. */
  async sha256(bytes: Uint8Array): Promise<string> {
    return (await this.digest('sha256', bytes)).toString('hex');
  }

  async digest(algorithm: 'sha256' | 'md5', bytes: Uint8Array): Promise<Buffer> {
    const hash = createHash(algorithm);
    await this.inSlices(bytes, (slice) => hash.update(slice));
    return hash.digest();
  }

  async compress(bytes: Uint8Array): Promise<Uint8Array> {
    const options = {
      chunkSize: bytes.length + SLACK_BYTES,
      params: { [constants.BROTLI_PARAM_QUALITY]: BROTLI_QUALITY },
    };
    if (bytes.length <= this.#inlineBytesMax) return brotliCompressSync(bytes, options);
    return promisify(brotliCompress)(bytes, options);
  }

  /** Rejects as soon as the output exceeds `bytesMax`. */
  async decompress(bytes: Uint8Array, bytesMax: number): Promise<Uint8Array> {
    const options = { chunkSize: bytesMax + SLACK_BYTES, maxOutputLength: bytesMax };
    if (bytesMax <= this.#inlineBytesMax) return brotliDecompressSync(bytes, options);
    return promisify(brotliDecompress)(bytes, options);
  }

  /** Encrypts with AES-256-GCM into `output`, which has room for the tag too. Never use `key` twice. */
  async encrypt(key: Uint8Array, additionalData: Uint8Array, bytes: Uint8Array, output: Uint8Array): Promise<void> {
    const cipher = createCipheriv('aes-256-gcm', key, NONCE).setAAD(additionalData);
    await this.inSlices(bytes, (slice, offset) => output.set(cipher.update(slice), offset));
    cipher.final();
    output.set(cipher.getAuthTag(), bytes.length);
  }

  /** Rejects unless the tag is right. */
  async decrypt(key: Uint8Array, additionalData: Uint8Array, bytes: Uint8Array): Promise<Uint8Array> {
    const cipher = createDecipheriv('aes-256-gcm', key, NONCE, { authTagLength: GCM_TAG_BYTES }).setAAD(additionalData);
    const body = bytes.subarray(0, -GCM_TAG_BYTES);
    const output = Buffer.allocUnsafeSlow(body.length);
    await this.inSlices(body, (slice, offset) => output.set(cipher.update(slice), offset));
    cipher.setAuthTag(bytes.subarray(-GCM_TAG_BYTES)).final();
    return output;
  }
}

export const THREAD_POOL_CODEC: BackupCodec = new BackupCodec(64 * 1024);
/** Uses neither threads nor timers, so that a simulation is deterministic. */
export const INLINE_CODEC: BackupCodec = new BackupCodec(Infinity);
