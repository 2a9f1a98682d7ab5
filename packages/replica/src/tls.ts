/** TLS exports for this repository's own packages. Separate from internal.ts because they depend on @types/node. */

export { TlsAcceptor, type TlsAcceptorOptions } from './adapters/tls/acceptor.js';
export { CIPHER_SUITES } from './adapters/tls/ciphers.js';
export { TlsCredentials, type TlsListener } from './adapters/tls/credentials.js';
export { type Expiry, watchExpiry } from './adapters/tls/expiry.js';
export {
  CA_KEY_TYPES,
  type CertificateRequest,
  type KeyPair,
  makeCertificate,
  makeRevocationList,
} from './adapters/tls/make-certificate.js';
export type { TlsOptions } from './adapters/tls/options.js';
export { type Revocation, readRevocations, revocationIdOf, serialOf } from './adapters/tls/revocations.js';
export { authoritiesOf, type Certified, judgeServer } from './adapters/tls/rules.js';
