/** Checks that a cluster which enables authentication at its first start lets root log in and members join. */
import type { Config } from './settings.js';

/** Whether the member must enable authentication before it serves clients. */
export function declaresRoot({ rootPassword, rootCertificate }: Partial<Config>): boolean {
  return rootPassword !== undefined || rootCertificate === true;
}

export function checkRootRelations(config: Partial<Config>, errors: string[], warnings: string[]): void {
  const { rootPassword, passwordBytesMin = 0, tlsDir } = config;
  // While clients move to TLS, those without a certificate must keep their access.
  if (tlsDir !== undefined && (rootPassword ?? config.rootCertificate) === undefined && config.tlsPlain !== 'allowed') {
    errors.push(
      'QUORATE_TLS_DIR alone would give every client certificate full access, whatever its user may do: set ' +
        'QUORATE_ROOT_CERTIFICATE to true, which enables authentication, or to false if full access is what you want',
    );
  }

  if (!declaresRoot(config)) return;
  if (rootPassword !== undefined && Buffer.byteLength(rootPassword) < passwordBytesMin) {
    errors.push(
      `QUORATE_ROOT_PASSWORD is too short: it must be at least ${passwordBytesMin} bytes (QUORATE_PASSWORD_MIN)`,
    );
  }

  if (config.rootCertificate === true && (tlsDir ?? config.tlsCaFile) === undefined) {
    errors.push('QUORATE_ROOT_CERTIFICATE requires a client CA: set QUORATE_TLS_DIR or QUORATE_TLS_CA_FILE');
  }
  if (config.rootCertificate === true && config.tlsClientCertAuth === false) {
    errors.push(
      'QUORATE_ROOT_CERTIFICATE requires client certificate authentication: remove QUORATE_TLS_CLIENT_CERT_AUTH=false',
    );
  }

  const haveCertificates = (tlsDir ?? (config.tlsCertFile && config.peerTlsCaFile)) !== undefined;
  if (!haveCertificates && config.joinToken === undefined && (config.raftJoinAddresses ?? []).length > 0) {
    warnings.push(
      'with authentication on, no member can join without proof: set QUORATE_JOIN_TOKEN or QUORATE_TLS_DIR at all members',
    );
  }
}
