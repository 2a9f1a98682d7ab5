/** Derives the TLS configuration of the client and peer ports from the settings. */
import path from 'node:path';
import type { TlsOptions } from '@quorate/member';
import type { Config } from '../config/settings.js';

export interface ClientPort extends Omit<TlsOptions, 'plain'> {
  /**
   * Whether a client certificate's common name is used as the user name. With `by-ca`, only if all CAs are named
   * USERS_CA.
   */
  readonly namesUsers: boolean | 'by-ca';
  /** Access level for clients without TLS: no access, access to health probes and metrics only, or full access. */
  readonly plain: 'refused' | 'probes' | 'allowed';
}

/** Whether a listen address accepts TLS, plaintext or both. */
export interface AddressOffer {
  readonly tls: boolean;
  readonly plain: boolean;
}

export interface TlsPlan {
  /** TLS configuration of the client port, or undefined for plaintext. */
  readonly clients: ClientPort | undefined;
  /** TLS configuration of the peer port, or undefined for plaintext. */
  readonly members: TlsOptions | undefined;
  /** Protocols accepted on each client host:port. By default, `clients.plain` applies to all addresses. */
  readonly offers?: ReadonlyMap<string, AddressOffer>;
  /** The ports that use a self-signed certificate, and the certificate's validity in days. */
  readonly selfSigned?: { readonly clients: boolean; readonly members: boolean; readonly days: number };
}

/** Names of the files that `quorate certificates` creates. */
export const TLS_DIR_FILES = {
  ca: 'ca.crt',
  caKey: 'ca.key',
  memberCa: 'members-ca.crt',
  memberCaKey: 'members-ca.key',
  /** The revocation lists of the two CAs. Each exists from its first revocation on. */
  revoked: 'ca.crl',
  revokedMembers: 'members-ca.crl',
  /** The record of all certificates that were issued. */
  issued: 'issued.txt',
  /** Base name of the CLI's default client certificate. */
  client: 'client',
  /** File name of the certificate for the named server or client. */
  certificate: (name: string) => `${name}.crt`,
  key: (name: string) => `${name}.key`,
  /** A member's certificate for the peer port. */
  memberCertificate: (name: string) => `${name}.member.crt`,
  memberKey: (name: string) => `${name}.member.key`,
} as const;

/**
 * Common name of the CA that `quorate certificates` creates for clients. The name declares that the CA's certificates
 * stand for users. Certificates of other CAs may stand for nobody: programs may share the client.crt of a
 * "Quorate CA" although it is named root, because each of them also needs a password.
 */
export const USERS_CA = 'Quorate users CA';

const SELF_SIGNED_DAYS = 365;

export function tlsPlan(config: Config): TlsPlan {
  const { tlsDir, raftNodeId = '', tlsAuto } = config;
  const inFolder = (file: string): string | undefined => (tlsDir === undefined ? undefined : path.join(tlsDir, file));
  const common = {
    minVersion: `TLSv${config.tlsMinVersion}`,
    maxVersion: `TLSv${config.tlsMaxVersion}`,
    cipherSuites: config.tlsCipherSuites,
  } as const;

  const clients = filesOf({
    certFile: config.tlsCertFile ?? inFolder(TLS_DIR_FILES.certificate(raftNodeId)),
    keyFile: config.tlsKeyFile ?? inFolder(TLS_DIR_FILES.key(raftNodeId)),
    caFile: config.tlsCaFile ?? inFolder(TLS_DIR_FILES.ca),
    crlFile: config.tlsCrlFile,
    optionalCrlFile: inFolder(TLS_DIR_FILES.revoked),
  });
  const members = filesOf({
    certFile: config.peerTlsCertFile ?? inFolder(TLS_DIR_FILES.memberCertificate(raftNodeId)),
    keyFile: config.peerTlsKeyFile ?? inFolder(TLS_DIR_FILES.memberKey(raftNodeId)),
    caFile: config.peerTlsCaFile ?? inFolder(TLS_DIR_FILES.memberCa),
    crlFile: config.peerTlsCrlFile,
    optionalCrlFile: inFolder(TLS_DIR_FILES.revokedMembers),
  });

  return {
    clients: clients && {
      ...clients,
      ...common,
      ...(config.tlsClientCertAuth && { requireCertificate: true }),
      allowedHosts: config.tlsAllowedHosts,
      namesUsers: namesUsers(config),
      plain: config.tlsPlain,
    },
    members: members && {
      ...members,
      ...common,
      allowedNames: config.peerTlsAllowedNames,
      allowedHosts: config.peerTlsAllowedHosts,
      plain: config.peerTlsPlain,
    },
    ...(tlsAuto && { selfSigned: { clients: true, members: true, days: SELF_SIGNED_DAYS } }),
  };
}

function namesUsers(config: Pick<Config, 'tlsClientCertAuth' | 'tlsDir' | 'tlsCaFile'>): ClientPort['namesUsers'] {
  return config.tlsClientCertAuth ?? (config.tlsDir !== undefined && config.tlsCaFile === undefined ? 'by-ca' : false);
}

type Files = Pick<TlsOptions, 'certFile' | 'keyFile' | 'caFile' | 'crlFile' | 'optionalCrlFile'>;

/** Returns the configured files, or undefined if the certificate or its key is not set. */
function filesOf(given: { readonly [K in keyof Files]: string | undefined }): Files | undefined {
  const { certFile, keyFile, caFile, crlFile, optionalCrlFile } = given;
  if (certFile === undefined || keyFile === undefined) return undefined;
  return {
    certFile,
    keyFile,
    ...(caFile && { caFile }),
    ...(crlFile && { crlFile }),
    ...(optionalCrlFile && { optionalCrlFile }),
  };
}
