/** The keys that encrypt a backup, and the text of a key file. */
import { createHmac } from 'node:crypto';
import { ArchiveError } from '../common/errors.js';

export const KEY_BYTES = 32;
export const KEY_ID_BYTES = 8;

/** The secret is private, so that no log line or inspection prints it. */
export class BackupKey {
  /** A public name of the key in hexadecimal, which every file that the key encrypts carries. */
  readonly id: string;
  readonly #secret: Uint8Array;

  constructor(secret: Uint8Array) {
    if (secret.length !== KEY_BYTES) {
      throw new ArchiveError('invalid-setting', `a backup key must be ${KEY_BYTES} bytes long, got ${secret.length}`);
    }
    this.#secret = new Uint8Array(secret);
    this.id = this.#derive('quorate backup key id', new Uint8Array(0)).toString('hex', 0, KEY_ID_BYTES);
  }

  /** Derives the key of one file. */
  forFile(salt: Uint8Array): Uint8Array {
    return this.#derive('quorate backup file key', salt);
  }

  /** HKDF's expansion to one block (RFC 5869). The secret is uniformly random, so it needs no extraction. */
  #derive(purpose: string, salt: Uint8Array): Buffer {
    return createHmac('sha256', this.#secret).update(purpose).update(salt).update(Uint8Array.of(1)).digest();
  }
}

const KEY_FORMAT_HINT = `expected ${KEY_BYTES} random bytes in hexadecimal or base64, such as the output of \`openssl rand -hex ${KEY_BYTES}\``;

/**
 * Parses one key a line, and skips empty lines and comments. The first key encrypts. `source` names the text in errors.
 */
export function parseKeys(text: string, source: string): BackupKey[] {
  const keys = text.split('\n').flatMap((untrimmed, at) => {
    const line = untrimmed.replace(/#.*/, '').trim();
    if (line === '') return [];
    if (/^[0-9a-f]{64}$/i.test(line)) return [new BackupKey(Buffer.from(line, 'hex'))];
    if (/^[\w+/-]{43}=?$/.test(line)) return [new BackupKey(Buffer.from(line, 'base64'))];
    throw new ArchiveError('invalid-setting', `line ${at + 1} of ${source} is not a key: ${KEY_FORMAT_HINT}`);
  });
  if (keys.length === 0) throw new ArchiveError('invalid-setting', `${source} contains no key: ${KEY_FORMAT_HINT}`);
  return keys;
}
