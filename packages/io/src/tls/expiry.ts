/** Warns about certificates that will expire soon. Checks at startup, after each reload, and once a day. */
import { EXPIRY_CHECK_MS, type Expiry, nearExpiryOf } from '@quorate/runtime/tls-files';
import { clearTimer, realSetInterval } from '../system/timers.js';
import type { TlsCredentials } from './credentials.js';

/**
 * Calls `warn` whenever a check finds that a certificate expires soon or has expired. Returns a function that stops the
 * checks.
 */
export function watchExpiry(credentials: TlsCredentials, warn: (expiry: Expiry) => void): () => void {
  const check = (): void => {
    const expiry = nearExpiryOf(credentials.expiry);
    if (expiry !== undefined) warn(expiry);
  };
  check();
  const timer = realSetInterval(check, EXPIRY_CHECK_MS).unref();
  const stopListening = credentials.listen({ changed: check });
  return () => {
    clearTimer(timer);
    stopListening();
  };
}
