/** Settings for TLS and for admitting new members to the cluster. See docs/operating/security.md. */
import { boolean, choice, hostList, listOf, text } from './kinds.js';
import { type Setting, setting } from './setting.js';

export interface TlsConfig {
  readonly tlsDir: string | undefined;
  readonly tlsCertFile: string | undefined;
  readonly tlsKeyFile: string | undefined;
  readonly tlsCaFile: string | undefined;
  readonly tlsClientCertAuth: boolean | undefined;
  readonly tlsCrlFile: string | undefined;
  readonly tlsAllowedHosts: readonly string[];
  readonly tlsPlain: 'refused' | 'probes' | 'allowed';
  readonly tlsAuto: boolean;
  readonly tlsMinVersion: '1.2' | '1.3';
  readonly tlsMaxVersion: '1.2' | '1.3';
  readonly tlsCipherSuites: readonly string[];
  readonly peerTlsCertFile: string | undefined;
  readonly peerTlsKeyFile: string | undefined;
  readonly peerTlsCaFile: string | undefined;
  readonly peerTlsCrlFile: string | undefined;
  readonly peerTlsAllowedNames: readonly string[];
  readonly peerTlsAllowedHosts: readonly string[];
  readonly peerTlsPlain: 'refused' | 'allowed';
  readonly joinToken: string | undefined;
  readonly joinTokenProof: 'required' | 'optional';
}

/**
 * Matches a path, but not PEM content (plain or base64), because the error about a missing file would print the key.
 */
const PATH = /^(?!(["'`]).*\1$|.*-----BEGIN |LS0tLS1CRUdJT)\P{Cc}+$/u;
const file = text('a file path without surrounding quotes', PATH);
const TOKEN = /^[!-~]{16,256}$/;

export const tlsSettings: { readonly [K in keyof TlsConfig]: Setting<NonNullable<TlsConfig[K]>> } = {
  tlsDir: setting(
    'QUORATE_TLS_DIR',
    text('a directory path without surrounding quotes', PATH),
    'certificate directory created by `quorate certificates`; enables TLS on the client and peer ports, ' +
      'and requires a certificate from every client and member',
    { etcd: 'ignored' },
  ),
  tlsCertFile: setting(
    'QUORATE_TLS_CERT_FILE',
    file,
    'TLS certificate file (PEM) for the client port; clients must then connect over https',
    {
      etcd: '--cert-file',
    },
  ),
  tlsKeyFile: setting('QUORATE_TLS_KEY_FILE', file, 'TLS private key file for the client port', { etcd: '--key-file' }),
  tlsCaFile: setting(
    'QUORATE_TLS_CA_FILE',
    file,
    'trusted CA file for clients; every client must present a certificate signed by one of these CAs',
    {
      etcd: '--trusted-ca-file',
    },
  ),
  tlsClientCertAuth: setting(
    'QUORATE_TLS_CLIENT_CERT_AUTH',
    boolean,
    "require client certificates. A request without a token runs as the user in the certificate's common name " +
      '(default: true if `quorate certificates` has made the CA in QUORATE_TLS_DIR for users, otherwise false)',
    { etcd: '--client-cert-auth' },
  ),
  tlsCrlFile: setting('QUORATE_TLS_CRL_FILE', file, 'revocation list (PEM or DER) for client certificates', {
    etcd: '--client-crl-file',
  }),
  tlsAllowedHosts: setting(
    'QUORATE_TLS_ALLOWED_HOSTS',
    hostList,
    'accept only client certificates that are valid for one of these host names',
    { default: [], etcd: '--client-cert-allowed-hostname' },
  ),
  tlsPlain: setting(
    'QUORATE_TLS_PLAIN',
    choice('refused', 'probes', 'allowed'),
    'how to treat clients that connect without TLS: "refused", "probes" (serve only /livez, /readyz, ' +
      '/health and /metrics) or "allowed" (useful while migrating to TLS)',
    { default: 'refused', etcd: '--listen-client-urls' },
  ),
  tlsAuto: setting(
    'QUORATE_TLS_AUTO',
    boolean,
    'encrypt the client and peer ports with automatically generated self-signed certificates, which cannot be verified',
    { default: false, etcd: '--auto-tls' },
  ),
  tlsMinVersion: setting(
    'QUORATE_TLS_MIN_VERSION',
    choice('1.2', '1.3'),
    'minimum TLS version for the client and peer ports',
    {
      default: '1.2',
      etcd: '--tls-min-version',
    },
  ),
  tlsMaxVersion: setting(
    'QUORATE_TLS_MAX_VERSION',
    choice('1.2', '1.3'),
    'maximum TLS version for the client and peer ports',
    {
      default: '1.3',
      etcd: '--tls-max-version',
    },
  ),
  tlsCipherSuites: setting(
    'QUORATE_TLS_CIPHER_SUITES',
    listOf('names such as TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256'),
    'comma-separated cipher suites allowed on the client and peer ports (default: the Node.js defaults)',
    { default: [], etcd: '--cipher-suites' },
  ),
  peerTlsCertFile: setting(
    'QUORATE_PEER_TLS_CERT_FILE',
    file,
    'TLS certificate file (PEM) for peer connections; must be valid for both server and client authentication',
    { etcd: '--peer-cert-file' },
  ),
  peerTlsKeyFile: setting('QUORATE_PEER_TLS_KEY_FILE', file, 'TLS private key file for peer connections', {
    etcd: '--peer-key-file',
  }),
  peerTlsCaFile: setting(
    'QUORATE_PEER_TLS_CA_FILE',
    file,
    'trusted CA file for peer connections; use dedicated CAs, because any certificate they sign grants full access',
    { etcd: '--peer-trusted-ca-file' },
  ),
  peerTlsCrlFile: setting('QUORATE_PEER_TLS_CRL_FILE', file, 'revocation list (PEM or DER) for peer certificates', {
    etcd: '--peer-crl-file',
  }),
  peerTlsAllowedNames: setting(
    'QUORATE_PEER_TLS_ALLOWED_NAMES',
    listOf('common names'),
    'accept only peer certificates with one of these common names',
    { default: [], etcd: '--peer-cert-allowed-cn' },
  ),
  peerTlsAllowedHosts: setting(
    'QUORATE_PEER_TLS_ALLOWED_HOSTS',
    hostList,
    'accept only peer certificates that are valid for one of these host names',
    { default: [], etcd: '--peer-cert-allowed-hostname' },
  ),
  peerTlsPlain: setting(
    'QUORATE_PEER_TLS_PLAIN',
    choice('refused', 'allowed'),
    'how to treat peers that connect without TLS: "refused" or "allowed" (useful while migrating a running cluster to TLS)',
    { default: 'refused', etcd: '--listen-peer-urls' },
  ),
  joinToken: setting(
    'QUORATE_JOIN_TOKEN',
    text('16 to 256 printable characters without spaces', TOKEN),
    'secret shared by all members; joining the cluster or connecting to the peer port requires this token or ' +
      'a member certificate',
    { secret: true, mayBeEmpty: true, etcd: 'ignored' },
  ),
  joinTokenProof: setting(
    'QUORATE_JOIN_TOKEN_PROOF',
    choice('required', 'optional'),
    'whether peer connections must authenticate with the join token: "required" or "optional". Use "optional" ' +
      'while changing the token in a running cluster',
    { default: 'required', etcd: 'ignored' },
  ),
};
