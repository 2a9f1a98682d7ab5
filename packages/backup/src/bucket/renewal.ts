/** Caches temporary credentials, and renews them before they expire. */
import type { BucketCredentials, CredentialSource } from './credentials.js';

/** Milliseconds between two attempts to renew credentials that are still valid. */
const RENEWAL_PAUSE_MS = 10_000;
/** The assumed lifetime of credentials without an expiry. */
const LIFETIME_MS = 900_000;

interface TemporaryCredentials {
  readonly credentials: BucketCredentials;
  readonly expiration: string | undefined;
}

/**
 * Renews from half of the lifetime on, in the background, so that a slow or failing service holds up no request before
 * the expiry.
 */
export function withRenewal(fetch: () => Promise<TemporaryCredentials>, dateMs: () => number): CredentialSource {
  let cached: { readonly credentials: BucketCredentials; readonly expiresMs: number } | undefined;
  let renewAtMs = 0;
  let running: Promise<BucketCredentials> | undefined;

  const renew = async (): Promise<BucketCredentials> => {
    try {
      const { credentials, expiration = '' } = await fetch();
      cached = { credentials, expiresMs: Date.parse(expiration) || dateMs() + LIFETIME_MS };
      renewAtMs = (dateMs() + cached.expiresMs) / 2;
      return credentials;
    } finally {
      renewAtMs = Math.max(renewAtMs, dateMs() + RENEWAL_PAUSE_MS);
      running = undefined;
    }
  };

  return async () => {
    if (cached === undefined || dateMs() >= cached.expiresMs) return await (running ??= renew());
    if (dateMs() >= renewAtMs) (running ??= renew()).catch(() => undefined);
    return cached.credentials;
  };
}
