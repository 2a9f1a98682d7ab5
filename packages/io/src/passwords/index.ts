/** Password hashing with scrypt and bcrypt. */

export { PasswordsBusyError } from './password-queue.js';
export { BCRYPT_COSTS, hashPassword, isPassword, LOCKED_HASH } from './passwords.js';
