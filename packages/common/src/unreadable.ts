/**
 * Builds the error for an unreadable file. It hides a path that looks like a key, since people paste secrets in
 * place of paths.
 */

const SECRET_KEY_PATTERN = /-----BEGIN|^[\da-f]{64}$|^[\w+/-]{43}=$/im;
/** Base64 of any length. Few paths have capitals, small letters and digits, but neither a dot nor a dash. */
const BASE64 = /^(?=.*[A-Z])(?=.*[a-z])(?=.*\d)[A-Za-z\d+][A-Za-z\d+/]{31,}={0,2}$/m;

/** Returns the error "PATH cannot be read: REASON". */
export function unreadableFileError(path: string, cause: unknown): Error {
  const { code, message } = cause as Error & { readonly code?: string };
  // The system's error contains the path too, so only its code is kept for a secret.
  const isSecret = SECRET_KEY_PATTERN.test(path.trim()) || BASE64.test(path.trim());
  if (isSecret) return new Error(`(its path looks like a key) cannot be read: ${code}`);
  return new Error(`${path} cannot be read: ${message}`, { cause });
}
