/** Words the error about a file that a setting names. People put the secret itself where its path belongs. */

const KEY = /-----BEGIN|^[\da-f]{64}$|^[\w+/-]{43}=$/im;
/** Base64 of any length. Few paths have capitals, small letters and digits, but neither a dot nor a dash. */
const BASE64 = /^(?=.*[A-Z])(?=.*[a-z])(?=.*\d)[A-Za-z\d+][A-Za-z\d+/]{31,}={0,2}$/m;

/** Returns the sentence "PATH cannot be read: REASON". */
export function unreadable(path: string, cause: unknown): string {
  const { code, message } = cause as Error & { readonly code?: string };
  // The system's message holds the path too.
  const isSecret = KEY.test(path.trim()) || BASE64.test(path.trim());
  return isSecret ? `(its path looks like a key) cannot be read: ${code}` : `${path} cannot be read: ${message}`;
}
