/** Certificates and revocation lists. Import this entry point lazily, because loading node:tls slows a start. */

export type { Expiry } from '@quorate/runtime/tls-files';
export { TlsAcceptor, type TlsAcceptorOptions } from './acceptor.js';
export { TlsCredentials, type TlsListener } from './credentials.js';
export { tlsReason } from './errors.js';
export { watchExpiry } from './expiry.js';
export {
  CA_KEY_TYPES,
  type CertificateRequest,
  type KeyPair,
  makeCertificate,
  makeRevocationList,
} from './make-certificate.js';
export { RevocableConnections } from './revocable.js';
export { type Revocation, readRevocations, revocationIdOf, serialOf } from './revocations.js';
export { authoritiesOf, type CertificateIdentity, REVOKED, verifyServer } from './rules.js';
