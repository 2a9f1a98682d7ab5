/** Password hashing with scrypt and bcrypt. */

export { PasswordsBusyError } from './password-queue.js';
export { BCRYPT_COSTS, hashPassword, LOCKED_HASH, verifyPassword } from './passwords.js';
