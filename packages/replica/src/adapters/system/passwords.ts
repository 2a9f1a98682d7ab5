/**
 * Hashes passwords, one at a time.
 *
 * Each hash occupies a thread of Node's pool for about 100 ms, and the same four threads sync the log. Concurrent hashing could delay log
 * syncs by seconds and cost a leader its leadership. Hashes are stored as:
 *
 *     scrypt$LOG2_N$R$P$SALT$HASH, with salt and hash in base64
 */
import { randomBytes, scrypt, timingSafeEqual } from 'node:crypto';
import { PasswordQueue } from './password-queue.js';

export { PasswordsBusyError } from './password-queue.js';

const LOG2_N = 15;
const R = 8;
const P = 1;
const SALT_BYTES = 16;
const HASH_BYTES = 32;
/** Memory limit for scrypt: the 128 * N * r bytes that it needs, plus headroom. */
const MEMORY_BYTES_MAX = 64 * 1024 * 1024;

interface Cost {
  readonly log2N: number;
  readonly r: number;
  readonly p: number;
}

function derive(password: string, salt: Uint8Array, { log2N, r, p }: Cost): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const options = { N: 2 ** log2N, r, p, maxmem: MEMORY_BYTES_MAX };
    scrypt(password, salt, HASH_BYTES, options, (error, hash) => (error === null ? resolve(hash) : reject(error)));
  });
}

/** All jobs of the process share one queue, because they share one thread pool. */
const queue = new PasswordQueue();

export async function hashPassword(password: string): Promise<string> {
  const salt = randomBytes(SALT_BYTES);
  const hash = await queue.run(() => derive(password, salt, { log2N: LOG2_N, r: R, p: P }));
  return ['scrypt', LOG2_N, R, P, salt.toString('base64'), hash.toString('base64')].join('$');
}

/** A dummy hash that matches no password, so that verification takes as long for an unknown user as for a known one. */
const NO_HASH = `scrypt$${LOG2_N}$${R}$${P}$${Buffer.alloc(SALT_BYTES).toString('base64')}$${Buffer.alloc(HASH_BYTES).toString('base64')}`;

/**
 * Verifies a password. `passwordHash` is undefined or empty if the user is unknown or has no password.
 *
 * `isWanted` should return false once the caller has given up. The call then rejects without computing a hash. `source` is the host of
 * the client: each host gets an equal share of the hashing time.
 */
export async function isPassword(
  password: string,
  passwordHash: string | undefined,
  isWanted?: () => boolean,
  source?: string,
): Promise<boolean> {
  const [kind, log2N, r, p, salt = '', hash = ''] = (passwordHash || NO_HASH).split('$');
  if (kind !== 'scrypt') return false;
  const cost = { log2N: Number(log2N), r: Number(r), p: Number(p) };
  const derived = await queue.run(() => derive(password, Buffer.from(salt, 'base64'), cost), source, isWanted);
  const expected = Buffer.from(hash, 'base64');
  return derived.length === expected.length && timingSafeEqual(derived, expected);
}
