/** Password hashing with bcrypt. */

export { PasswordsBusyError } from './password-queue.js';
export { BCRYPT_COSTS, hashPassword, isPassword, LOCKED_HASH } from './passwords.js';
