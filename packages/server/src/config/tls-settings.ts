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
const file = text('the path of a file, without quotes around it', PATH);
const TOKEN = /^[!-~]{16,256}$/;

export const tlsSettings: { readonly [K in keyof TlsConfig]: Setting<NonNullable<TlsConfig[K]>> } = {
  tlsDir: setting(
    'QUORATE_TLS_DIR',
    text('the path of a directory, without quotes around it', PATH),
    'directory that `quorate certificates` has made: encrypts both ports, and admits only clients and members with a certificate',
    { etcd: 'ignored' },
  ),
  tlsCertFile: setting('QUORATE_TLS_CERT_FILE', file, 'certificate for clients, in PEM; they need https then', {
    etcd: '--cert-file',
  }),
  tlsKeyFile: setting('QUORATE_TLS_KEY_FILE', file, 'private key of that certificate', { etcd: '--key-file' }),
  tlsCaFile: setting('QUORATE_TLS_CA_FILE', file, 'CAs of clients: each client needs a certificate of one of them', {
    etcd: '--trusted-ca-file',
  }),
  tlsClientCertAuth: setting(
    'QUORATE_TLS_CLIENT_CERT_AUTH',
    boolean,
    "clients need a certificate, and its common name is the user's name where no token is sent; default: true if the CA of QUORATE_TLS_DIR was made by release 0.4.0 or later, else false",
    { etcd: '--client-cert-auth' },
  ),
  tlsCrlFile: setting('QUORATE_TLS_CRL_FILE', file, 'revoked certificates of clients, in PEM or DER', {
    etcd: '--client-crl-file',
  }),
  tlsAllowedHosts: setting(
    'QUORATE_TLS_ALLOWED_HOSTS',
    hostList,
    "host names, for one of which a client's certificate must be valid",
    { default: [], etcd: '--client-cert-allowed-hostname' },
  ),
  tlsPlain: setting(
    'QUORATE_TLS_PLAIN',
    choice('refused', 'probes', 'allowed'),
    'clients without TLS: refused; served /livez, /readyz, /health and /metrics (probes); or allowed, while they change over',
    { default: 'refused', etcd: '--listen-client-urls' },
  ),
  tlsAuto: setting(
    'QUORATE_TLS_AUTO',
    boolean,
    'encrypt both ports with certificates that this member makes itself; nobody can check them',
    { default: false, etcd: '--auto-tls' },
  ),
  tlsMinVersion: setting('QUORATE_TLS_MIN_VERSION', choice('1.2', '1.3'), 'lowest version of TLS, on both ports', {
    default: '1.2',
    etcd: '--tls-min-version',
  }),
  tlsMaxVersion: setting('QUORATE_TLS_MAX_VERSION', choice('1.2', '1.3'), 'highest version of TLS, on both ports', {
    default: '1.3',
    etcd: '--tls-max-version',
  }),
  tlsCipherSuites: setting(
    'QUORATE_TLS_CIPHER_SUITES',
    listOf('names such as TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256'),
    'allowed cipher suites on both ports, separated by commas; default: those of Node.js',
    { default: [], etcd: '--cipher-suites' },
  ),
  peerTlsCertFile: setting(
    'QUORATE_PEER_TLS_CERT_FILE',
    file,
    'certificate of this member for the others, in PEM; valid for servers and clients',
    { etcd: '--peer-cert-file' },
  ),
  peerTlsKeyFile: setting('QUORATE_PEER_TLS_KEY_FILE', file, 'private key of that certificate', {
    etcd: '--peer-key-file',
  }),
  peerTlsCaFile: setting(
    'QUORATE_PEER_TLS_CA_FILE',
    file,
    'CAs of members; needs CAs of its own, because each certificate of them has full access',
    { etcd: '--peer-trusted-ca-file' },
  ),
  peerTlsCrlFile: setting('QUORATE_PEER_TLS_CRL_FILE', file, 'revoked certificates of members, in PEM or DER', {
    etcd: '--peer-crl-file',
  }),
  peerTlsAllowedNames: setting(
    'QUORATE_PEER_TLS_ALLOWED_NAMES',
    listOf('common names'),
    "common names, one of which a member's certificate must have",
    { default: [], etcd: '--peer-cert-allowed-cn' },
  ),
  peerTlsAllowedHosts: setting(
    'QUORATE_PEER_TLS_ALLOWED_HOSTS',
    hostList,
    "host names, for one of which a member's certificate must be valid",
    { default: [], etcd: '--peer-cert-allowed-hostname' },
  ),
  peerTlsPlain: setting(
    'QUORATE_PEER_TLS_PLAIN',
    choice('refused', 'allowed'),
    'allowed: members without TLS are served too, while a running cluster changes over',
    { default: 'refused', etcd: '--listen-peer-urls' },
  ),
  joinToken: setting(
    'QUORATE_JOIN_TOKEN',
    text('16 to 256 printable characters without spaces', TOKEN),
    'secret of all members: joining and connecting to the peer port need it, or the certificate of a member',
    { secret: true, mayBeEmpty: true, etcd: 'ignored' },
  ),
  joinTokenProof: setting(
    'QUORATE_JOIN_TOKEN_PROOF',
    choice('required', 'optional'),
    'optional: the peer port also serves members without this token, while a running cluster changes it',
    { default: 'required', etcd: 'ignored' },
  ),
};
