/**
 * Hashing, compression and encryption. Large inputs go to Node.js's thread pool, so that a member's turns stay short. Small inputs are
 * processed at once, which costs less than the handover.
 */
import { createCipheriv, createDecipheriv, createHash, subtle } from 'node:crypto';
import { setImmediate } from 'node:timers/promises';
import { promisify } from 'node:util';
import { brotliCompress, brotliCompressSync, brotliDecompress, brotliDecompressSync, constants } from 'node:zlib';

export const TAG_BYTES = 16;
/** Every key encrypts one file, so the nonce can be constant. */
const NONCE = new Uint8Array(12);
/** Brotli's quality 1 is several times faster than zlib's fastest level, and Node.js 20 has no Zstandard. */
const QUALITY = 1;
/** Room for the output of an input that does not shrink. With it, zlib fills one buffer and need not join several. */
const SLACK_BYTES = 1024;

export class Work {
  readonly #inlineBytesMax: number;

  constructor(inlineBytesMax: number) {
    this.#inlineBytesMax = inlineBytesMax;
  }

  /** Lets other work run between two slices of a long loop. */
  async pause(): Promise<void> {
    if (this.#inlineBytesMax !== Infinity) await setImmediate();
  }

  /** Returns the hash in hexadecimal. */
  async sha256(bytes: Uint8Array): Promise<string> {
    if (bytes.length <= this.#inlineBytesMax) return createHash('sha256').update(bytes).digest('hex');
    return Buffer.from(await subtle.digest('SHA-256', bytes)).toString('hex');
  }

  async compress(bytes: Uint8Array): Promise<Uint8Array> {
    const options = { chunkSize: bytes.length + SLACK_BYTES, params: { [constants.BROTLI_PARAM_QUALITY]: QUALITY } };
    if (bytes.length <= this.#inlineBytesMax) return brotliCompressSync(bytes, options);
    return promisify(brotliCompress)(bytes, options);
  }

  /** Rejects as soon as the output exceeds `bytesMax`. */
  async decompress(bytes: Uint8Array, bytesMax: number): Promise<Uint8Array> {
    const options = { chunkSize: bytesMax + SLACK_BYTES, maxOutputLength: bytesMax };
    if (bytesMax <= this.#inlineBytesMax) return brotliDecompressSync(bytes, options);
    return promisify(brotliDecompress)(bytes, options);
  }

  /** Encrypts with AES-256-GCM, and appends the tag. Never use `key` twice. */
  async encrypt(key: Uint8Array, additionalData: Uint8Array, bytes: Uint8Array): Promise<Uint8Array> {
    if (bytes.length <= this.#inlineBytesMax) {
      const cipher = createCipheriv('aes-256-gcm', key, NONCE).setAAD(additionalData);
      return Buffer.concat([cipher.update(bytes), cipher.final(), cipher.getAuthTag()]);
    }
    const imported = await subtle.importKey('raw', key, 'AES-GCM', false, ['encrypt']);
    return new Uint8Array(await subtle.encrypt({ name: 'AES-GCM', iv: NONCE, additionalData }, imported, bytes));
  }

  /** Rejects unless the tag is right. */
  async decrypt(key: Uint8Array, additionalData: Uint8Array, bytes: Uint8Array): Promise<Uint8Array> {
    if (bytes.length <= this.#inlineBytesMax) {
      const cipher = createDecipheriv('aes-256-gcm', key, NONCE, { authTagLength: TAG_BYTES });
      const plain = cipher.setAAD(additionalData).update(bytes.subarray(0, -TAG_BYTES));
      cipher.setAuthTag(bytes.subarray(-TAG_BYTES)).final();
      return plain;
    }
    const imported = await subtle.importKey('raw', key, 'AES-GCM', false, ['decrypt']);
    return new Uint8Array(await subtle.decrypt({ name: 'AES-GCM', iv: NONCE, additionalData }, imported, bytes));
  }
}

export const THREAD_POOL: Work = new Work(64 * 1024);
/** Uses neither threads nor timers, so that a simulation is deterministic. */
export const INLINE: Work = new Work(Infinity);
