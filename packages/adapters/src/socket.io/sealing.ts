/**
 * Encrypts bytes for one other process. A handshake has cookies and tokens, and a message stays in the store's log,
 * history and backups. The private keys exist only in memory, so nobody can read those copies later.
 */
import { createCipheriv, createDecipheriv, createECDH, type ECDH, hash, randomBytes } from 'node:crypto';

const CIPHER = 'aes-256-gcm';
const NONCE_BYTES = 12;
const TAG_BYTES = 16;
/** Number of remembered keys. Every restart of another server adds one. */
const KEYS_MAX = 1_000;

export class Sealer {
  readonly #pair: ECDH = createECDH('prime256v1');
  readonly publicKey: string = this.#pair.generateKeys('base64', 'compressed');
  readonly #sharedKeys = new Map<string, Buffer>();

  seal(bytes: Buffer, recipient: string): Buffer {
    const nonce = randomBytes(NONCE_BYTES);
    const cipher = createCipheriv(CIPHER, this.#keyFor(recipient), nonce);
    return Buffer.concat([nonce, cipher.update(bytes), cipher.final(), cipher.getAuthTag()]);
  }

  /** Throws if any of the bytes are changed or missing. */
  unseal(sealed: Buffer, sender: string): Buffer {
    const decipher = createDecipheriv(CIPHER, this.#keyFor(sender), sealed.subarray(0, NONCE_BYTES));
    decipher.setAuthTag(sealed.subarray(-TAG_BYTES));
    return Buffer.concat([decipher.update(sealed.subarray(NONCE_BYTES, -TAG_BYTES)), decipher.final()]);
  }

  #keyFor(other: string): Buffer {
    if (this.#sharedKeys.size > KEYS_MAX) this.#sharedKeys.clear();
    const key = this.#sharedKeys.get(other) ?? hash('sha256', this.#pair.computeSecret(other, 'base64'), 'buffer');
    this.#sharedKeys.set(other, key);
    return key;
  }
}
