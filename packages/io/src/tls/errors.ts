/**
 * Translates handshake errors into plain words. OpenSSL's messages are cluttered with source file names and memory
 * addresses.
 */

const NOT_TLS = 'the remote side does not speak TLS';
const REFUSED = 'the remote side rejected the local certificate';

const REASONS: ReadonlyMap<string, string> = new Map([
  ['ERR_SSL_HTTP_REQUEST', NOT_TLS],
  ['ERR_SSL_WRONG_VERSION_NUMBER', NOT_TLS],
  ['ERR_SSL_TLSV1_ALERT_UNKNOWN_CA', "the remote side does not trust the local certificate's CA"],
  ['ERR_SSL_SSLV3_ALERT_BAD_CERTIFICATE', REFUSED],
  ['ERR_SSL_SSLV3_ALERT_CERTIFICATE_UNKNOWN', REFUSED],
  ['ERR_SSL_SSLV3_ALERT_CERTIFICATE_EXPIRED', 'the remote side reports that the local certificate has expired'],
  ['ERR_SSL_TLSV13_ALERT_CERTIFICATE_REQUIRED', 'the remote side requires a client certificate'],
  ['ERR_SSL_UNSUPPORTED_PROTOCOL', 'the two sides have no TLS version in common'],
  ['ERR_SSL_TLSV1_ALERT_PROTOCOL_VERSION', 'the two sides have no TLS version in common'],
  ['ERR_SSL_NO_SHARED_CIPHER', 'the two sides have no cipher suite in common'],
  ['ERR_TLS_HANDSHAKE_TIMEOUT', 'the handshake timed out'],
  ['ERR_TLS_CERT_ALTNAME_INVALID', 'its certificate does not match the host name'],
  ['INVALID_PURPOSE', 'its certificate is not a server certificate: the extended key usage lacks serverAuth'],
  ['CERT_HAS_EXPIRED', 'its certificate has expired'],
  ['SELF_SIGNED_CERT_IN_CHAIN', 'its certificate is signed by an unknown CA'],
  ['DEPTH_ZERO_SELF_SIGNED_CERT', 'its certificate is not signed by a CA'],
  ['UNABLE_TO_GET_ISSUER_CERT_LOCALLY', 'its certificate is signed by an unknown CA'],
  ['UNABLE_TO_VERIFY_LEAF_SIGNATURE', 'its certificate is signed by an unknown CA'],
]);

const UNKNOWN_CA = 'its CA is not in the CA file, or an intermediate certificate is missing';

const CERTIFICATE_REASONS: ReadonlyMap<string, string> = new Map([
  ['INVALID_PURPOSE', 'it is not a client certificate: its key usage lacks clientAuth or digitalSignature'],
  ['CERT_HAS_EXPIRED', 'the certificate or its CA has expired'],
  ['CERT_NOT_YET_VALID', 'the validity period has not started yet: check the system clocks'],
  ['CERT_SIGNATURE_FAILURE', 'it was signed by a different CA with the same name'],
  ['DEPTH_ZERO_SELF_SIGNED_CERT', 'it is self-signed and is not listed in the CA file'],
  ['SELF_SIGNED_CERT_IN_CHAIN', UNKNOWN_CA],
  ['UNABLE_TO_GET_ISSUER_CERT_LOCALLY', UNKNOWN_CA],
  ['UNABLE_TO_VERIFY_LEAF_SIGNATURE', UNKNOWN_CA],
]);

/** Explains the code with which OpenSSL has refused a client's certificate. */
export function certificateReason(code: string): string {
  return CERTIFICATE_REASONS.get(code) ?? code;
}

export function tlsReason(error: Error): string {
  const { code = '', reason } = error as NodeJS.ErrnoException & { readonly reason?: unknown };
  return REASONS.get(code) ?? (typeof reason === 'string' ? reason : error.message);
}
