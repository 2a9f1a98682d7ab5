/**
 * Hashes passwords, one at a time.
 *
 * Each hash occupies a thread of Node's pool for about 100 ms, and the same four threads sync the log. Concurrent
 * hashing could delay log syncs by seconds and cost a leader its leadership. Hashes are stored as:
 *
 *     scrypt$LOG2_N$R$P$SALT$HASH, with salt and hash in base64
 *     $2a$COST$SALTHASH, which is bcrypt, for the passwords that come from etcd or may go there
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

/**
 * The supported bcrypt cost factors. Each step doubles the time, and a login at the highest cost blocks the queue for
 * about 5 s.
 */
export const BCRYPT_COSTS = { min: 4, max: 16 } as const;
/** bcrypt ignores the rest of a longer password. */
const BCRYPT_PASSWORD_BYTES_MAX = 72;
const BCRYPT_HASH = /^(\$2[aby]\$(\d\d)\$[./A-Za-z0-9]{22})[./A-Za-z0-9]{31}$/;
const BCRYPT_DIGITS = './ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789';

async function bcrypt(password: string, salt: string): Promise<string> {
  return await (await import('./bcrypt.js')).bcrypt(password, salt);
}

/** With `bcryptCost`, the hash is one that etcd can check, unless the password is too long for bcrypt. */
export async function hashPassword(password: string, bcryptCost?: number): Promise<string> {
  if (bcryptCost !== undefined && Buffer.byteLength(password) <= BCRYPT_PASSWORD_BYTES_MAX) {
    const digits = [...randomBytes(22)].map((byte) => BCRYPT_DIGITS[byte % BCRYPT_DIGITS.length]).join('');
    return await queue.run(() => bcrypt(password, `$2a$${String(bcryptCost).padStart(2, '0')}$${digits}`));
  }
  const salt = randomBytes(SALT_BYTES);
  const hash = await queue.run(() => derive(password, salt, { log2N: LOG2_N, r: R, p: P }));
  return ['scrypt', LOG2_N, R, P, salt.toString('base64'), hash.toString('base64')].join('$');
}

/**
 * A hash that matches no password. Checking it takes as long as checking a real one, so it stands in for an unknown
 * user's. A user who has it is locked until the next change of password, unlike a user without a password, who never
 * gets one.
 */
export const LOCKED_HASH: string = `scrypt$${LOG2_N}$${R}$${P}$${Buffer.alloc(SALT_BYTES).toString('base64')}$${Buffer.alloc(HASH_BYTES).toString('base64')}`;

/**
 * Verifies a password. `passwordHash` is undefined or empty if the user is unknown or has no password.
 *
 * `isWanted` should return false once the caller has given up. The call then rejects without computing a hash. `source`
 * is the host of the client: each host gets an equal share of the hashing time.
 */
export async function verifyPassword(
  password: string,
  passwordHash: string | undefined,
  isWanted?: () => boolean,
  source?: string,
): Promise<boolean> {
  const [whole, setting, costText] = BCRYPT_HASH.exec(passwordHash ?? '') ?? [];
  if (whole !== undefined && setting !== undefined) {
    if (Number(costText) < BCRYPT_COSTS.min || Number(costText) > BCRYPT_COSTS.max) return false;
    const computed = await queue.run(() => bcrypt(password, setting), source, isWanted);
    return timingSafeEqual(Buffer.from(computed.slice(setting.length)), Buffer.from(whole.slice(setting.length)));
  }

  const [kind, log2N, r, p, salt = '', hash = ''] = (passwordHash || LOCKED_HASH).split('$');
  if (kind !== 'scrypt') return false;
  const cost = { log2N: Number(log2N), r: Number(r), p: Number(p) };
  const derived = await queue.run(() => derive(password, Buffer.from(salt, 'base64'), cost), source, isWanted);
  const expected = Buffer.from(hash, 'base64');
  return derived.length === expected.length && timingSafeEqual(derived, expected);
}
