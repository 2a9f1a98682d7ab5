/**
 * Maps IANA cipher suite names, which Go and etcd also use, to OpenSSL names. Suites that use CBC or lack forward
 * secrecy are deliberately left out.
 */

const SUITES: ReadonlyMap<string, string> = new Map([
  ['TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256', 'ECDHE-ECDSA-AES128-GCM-SHA256'],
  ['TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384', 'ECDHE-ECDSA-AES256-GCM-SHA384'],
  ['TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305', 'ECDHE-ECDSA-CHACHA20-POLY1305'],
  ['TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256', 'ECDHE-ECDSA-CHACHA20-POLY1305'],
  ['TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256', 'ECDHE-RSA-AES128-GCM-SHA256'],
  ['TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384', 'ECDHE-RSA-AES256-GCM-SHA384'],
  ['TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305', 'ECDHE-RSA-CHACHA20-POLY1305'],
  ['TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256', 'ECDHE-RSA-CHACHA20-POLY1305'],
  ['TLS_AES_128_GCM_SHA256', 'TLS_AES_128_GCM_SHA256'],
  ['TLS_AES_256_GCM_SHA384', 'TLS_AES_256_GCM_SHA384'],
  ['TLS_CHACHA20_POLY1305_SHA256', 'TLS_CHACHA20_POLY1305_SHA256'],
]);

/** The names of all allowed cipher suites. */
export const CIPHER_SUITES: readonly string[] = [...SUITES.keys()];

/** Converts suite names to an OpenSSL cipher list. Throws a RangeError for names that are not in CIPHER_SUITES. */
export function opensslCiphers(names: readonly string[]): string {
  const unknown = names.find((name) => !SUITES.has(name));
  if (unknown !== undefined) {
    throw new RangeError(`the cipher suite ${unknown} is unknown or insecure; allowed: ${CIPHER_SUITES.join(', ')}`);
  }
  return names.map((name) => SUITES.get(name)).join(':');
}
