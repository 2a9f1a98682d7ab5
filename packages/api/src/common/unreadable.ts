/**
 * Builds the error message for an unreadable file. It hides a path that looks like a key, since people paste secrets in
 * place of paths.
 */

const SECRET_KEY_PATTERN = /-----BEGIN|^[\da-f]{64}$|^[\w+/-]{43}=$/im;
/** Base64 of any length. Few paths have capitals, small letters and digits, but neither a dot nor a dash. */
const BASE64 = /^(?=.*[A-Z])(?=.*[a-z])(?=.*\d)[A-Za-z\d+][A-Za-z\d+/]{31,}={0,2}$/m;

/** Returns the sentence "PATH cannot be read: REASON". Do not attach `cause` to the new error: it repeats the path. */
export function unreadableFileMessage(path: string, cause: unknown): string {
  const { code, message } = cause as Error & { readonly code?: string };
  // The system's error message contains the path too, so only its code is shown for a secret.
  const isSecret = SECRET_KEY_PATTERN.test(path.trim()) || BASE64.test(path.trim());
  return isSecret ? `(its path looks like a key) cannot be read: ${code}` : `${path} cannot be read: ${message}`;
}
