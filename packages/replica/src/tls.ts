/** TLS exports for this repository's own packages. Separate from internal.ts because they depend on @types/node. */

export { type CertificateRequest, type KeyPair, makeCertificate } from './adapters/make-certificate.js';
export { type Certified, TlsAcceptor, type TlsAcceptorOptions } from './adapters/tls-acceptor.js';
export { CIPHER_SUITES } from './adapters/tls-ciphers.js';
export { TlsCredentials, type TlsListener } from './adapters/tls-credentials.js';
export { type Expiry, watchExpiry } from './adapters/tls-expiry.js';
export type { TlsOptions } from './adapters/tls-options.js';
