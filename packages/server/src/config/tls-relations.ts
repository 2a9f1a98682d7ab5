/** Checks that the TLS settings are consistent, and refuses combinations that are less secure than they look. */
import type { TlsConfig } from './tls-settings.js';

export function checkTlsRelations(config: Partial<TlsConfig>, errors: string[], warnings: string[]): void {
  checkPair('QUORATE_TLS', [config.tlsCertFile, config.tlsKeyFile], errors);
  checkPair('QUORATE_PEER_TLS', [config.peerTlsCertFile, config.peerTlsKeyFile], errors);

  const { tlsDir, tlsAuto, tlsMinVersion = '1.2', tlsMaxVersion = '1.3', tlsCipherSuites = [] } = config;
  const hasCertificate = tlsDir !== undefined || config.tlsCertFile !== undefined;
  const hasPeerCertificate = tlsDir !== undefined || config.peerTlsCertFile !== undefined;

  const needs = (name: string, isSet: boolean, has: boolean, wanted: string): void => {
    if (isSet && !has) errors.push(`${name} has no effect without a certificate: set ${wanted} too`);
  };
  needs('QUORATE_TLS_CA_FILE', config.tlsCaFile !== undefined, hasCertificate, 'QUORATE_TLS_CERT_FILE');
  needs('QUORATE_TLS_CLIENT_CERT_AUTH', config.tlsClientCertAuth === true, hasCertificate, 'QUORATE_TLS_CERT_FILE');
  needs('QUORATE_TLS_CRL_FILE', config.tlsCrlFile !== undefined, hasCertificate, 'QUORATE_TLS_CERT_FILE');
  needs(
    'QUORATE_PEER_TLS_CA_FILE',
    config.peerTlsCaFile !== undefined,
    hasPeerCertificate,
    'QUORATE_PEER_TLS_CERT_FILE',
  );
  needs(
    'QUORATE_PEER_TLS_CRL_FILE',
    config.peerTlsCrlFile !== undefined,
    hasPeerCertificate,
    'QUORATE_PEER_TLS_CERT_FILE',
  );

  if (tlsAuto === true && (hasCertificate || hasPeerCertificate)) {
    errors.push('QUORATE_TLS_AUTO generates its own certificates and cannot be combined with certificate files');
  }

  if (config.peerTlsCertFile !== undefined && (tlsDir ?? config.peerTlsCaFile ?? config.joinToken) === undefined) {
    errors.push(
      'anybody could pass for a member, because its certificate is not checked: set QUORATE_PEER_TLS_CA_FILE',
    );
  }
  if (hasPeerCertificate && !hasCertificate && config.joinToken === undefined) {
    warnings.push(
      'new members cannot prove themselves where clients connect without TLS: set QUORATE_JOIN_TOKEN, or QUORATE_TLS_CERT_FILE',
    );
  }
  checkAuthorities(config, errors);

  if (tlsMinVersion > tlsMaxVersion) {
    errors.push(`QUORATE_TLS_MIN_VERSION ${tlsMinVersion} is above QUORATE_TLS_MAX_VERSION ${tlsMaxVersion}`);
  }
  if (tlsMinVersion === '1.3' && tlsCipherSuites.some((name) => name.includes('_WITH_'))) {
    errors.push(
      'QUORATE_TLS_CIPHER_SUITES contains TLS 1.2 suites, which cannot be used with QUORATE_TLS_MIN_VERSION 1.3',
    );
  }
}

function checkAuthorities(config: Partial<TlsConfig>, errors: string[]): void {
  const { tlsCaFile, peerTlsCaFile, tlsDir } = config;
  if (tlsCaFile !== undefined && tlsCaFile === peerTlsCaFile) {
    const isLimited = [config.peerTlsAllowedNames, config.peerTlsAllowedHosts].some((list = []) => list.length > 0);
    if (!isLimited) {
      errors.push(
        'clients and members share a CA, so a client could pass for a member: use two CAs, or set QUORATE_PEER_TLS_ALLOWED_NAMES',
      );
    }
  }

  if (tlsDir !== undefined) return;
  if (config.tlsClientCertAuth === true && tlsCaFile === undefined) {
    errors.push('a certificate from any public CA could name a user: set QUORATE_TLS_CA_FILE');
  }

  for (const [prefix, name, list = [], ca] of [
    ['QUORATE_TLS', 'HOSTS', config.tlsAllowedHosts, tlsCaFile],
    ['QUORATE_PEER_TLS', 'HOSTS', config.peerTlsAllowedHosts, peerTlsCaFile],
    ['QUORATE_PEER_TLS', 'NAMES', config.peerTlsAllowedNames, peerTlsCaFile],
  ] as const) {
    if (list.length > 0 && ca === undefined) {
      errors.push(`${prefix}_ALLOWED_${name} keeps out nobody who needs no certificate: set ${prefix}_CA_FILE too`);
    }
  }
}

function checkPair(prefix: string, [cert, key]: readonly (string | undefined)[], errors: string[]): void {
  if ((cert === undefined) === (key === undefined)) return;
  const [given, missing] = cert === undefined ? ['KEY', 'CERT'] : ['CERT', 'KEY'];
  errors.push(`${prefix}_${given}_FILE requires ${prefix}_${missing}_FILE`);
}
