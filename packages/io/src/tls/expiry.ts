/** Warns about certificates that will expire soon. Checks at startup, after each reload, and once a day. */
import { clearTimer, realSetInterval } from '../system/timers.js';
import type { TlsCredentials } from './credentials.js';

const DAY_MS = 86_400_000;
const WARN_BEFORE_MS = 14 * DAY_MS;

export interface Expiry {
  readonly file: string;
  /** Expiry time of the certificate, in ISO 8601 format. */
  readonly expireAt: string;
  readonly isOver: boolean;
}

/** Calls `warn` whenever a check finds that a certificate expires soon or has expired. Returns a function that stops the checks. */
export function watchExpiry(credentials: TlsCredentials, warn: (expiry: Expiry) => void): () => void {
  const check = (): void => {
    const { file, atMs } = credentials.expiry;
    const leftMs = atMs - Date.now();
    if (leftMs < WARN_BEFORE_MS) warn({ file, expireAt: new Date(atMs).toISOString(), isOver: leftMs <= 0 });
  };
  check();
  const timer = realSetInterval(check, DAY_MS).unref();
  const stopListening = credentials.listen({ changed: check });
  return () => {
    clearTimer(timer);
    stopListening();
  };
}
