/** etcd's flags for TLS. */
import type { TlsOptions } from '@quorate/member';
import type { AddressOffer, TlsPlan, Url } from '@quorate/server/config';
import type { EtcdFlagReader } from './reader.js';

const DAYS_PER_YEAR = 365;

export interface ListenUrls {
  readonly clients: readonly Url[];
  readonly metrics: readonly Url[];
  readonly peers: readonly Url[];
}

export function readTls(reader: EtcdFlagReader, { clients, metrics, peers }: ListenUrls): TlsPlan {
  const common = readVersionsAndCiphers(reader);
  const ofClients = [...clients, ...metrics];
  const forClients = readFiles(reader, 'client', ofClients, clients.find(isPlain), 'auto-tls', [
    'cert-file',
    'key-file',
    'client-cert-file',
    'client-key-file',
    'trusted-ca-file',
    'client-crl-file',
    'client-cert-auth',
  ]);
  const forPeers = readFiles(reader, 'peer', peers, peers.find(isPlain), 'peer-auto-tls', [
    'peer-cert-file',
    'peer-key-file',
    'peer-client-cert-file',
    'peer-client-key-file',
    'peer-trusted-ca-file',
    'peer-crl-file',
    'peer-client-cert-auth',
  ]);

  const names = listOf(reader, 'peer-cert-allowed-cn');
  const hosts = listOf(reader, 'peer-cert-allowed-hostname');
  if (names.length > 0 && hosts.length > 0) {
    reader.errors.push('--peer-cert-allowed-cn and --peer-cert-allowed-hostname are mutually exclusive');
  }

  const skipsSource =
    reader.boolean('peer-skip-client-san-verification') ||
    reader.boolean('experimental-peer-skip-client-san-verification');
  return {
    clients: forClients && {
      ...forClients.files,
      ...common,
      allowedHosts: listOf(reader, 'client-cert-allowed-hostname'),
      namesUsers: reader.boolean('client-cert-auth'),
      // Refuse plaintext connections by default. Each listen address can override this default with the `offers`
      // setting.
      plain: 'refused',
    },
    members: forPeers && {
      ...forPeers.files,
      ...common,
      allowedNames: names,
      allowedHosts: hosts,
      checkSource: !skipsSource,
      plain: peers.every(({ isSecure }) => isSecure) ? 'refused' : 'allowed',
      ...(peers.some(isPlain) && { plainAt: peers.filter(isPlain).map(({ address }) => address) }),
    },
    selfSigned: {
      clients: forClients?.isAutomatic === true,
      members: forPeers?.isAutomatic === true,
      days: reader.number('self-signed-cert-validity') * DAYS_PER_YEAR,
    },
    offers: protocolsByAddress(ofClients),
  };
}

function protocolsByAddress(urls: readonly Url[]): ReadonlyMap<string, AddressOffer> {
  const offers = new Map<string, AddressOffer>();
  for (const { address, isSecure } of urls) {
    const { tls = false, plain = false } = offers.get(address) ?? {};
    offers.set(address, { tls: tls || isSecure, plain: plain || !isSecure });
  }
  return offers;
}

function isPlain({ isSecure }: Url): boolean {
  return !isSecure;
}

type FileFlags = readonly [
  cert: string,
  key: string,
  clientCert: string,
  clientKey: string,
  ca: string,
  crl: string,
  auth: string,
];

interface PortFiles {
  readonly files: TlsOptions;
  /** Whether the member generates its own certificate. */
  readonly isAutomatic: boolean;
}

/** Reads the certificate flags of one port. Returns undefined if none of its URLs uses https. */
function readFiles(
  reader: EtcdFlagReader,
  port: 'client' | 'peer',
  urls: readonly Url[],
  plain: Url | undefined,
  auto: string,
  flags: FileFlags,
): PortFiles | undefined {
  const [certFile, keyFile, clientCertFile, clientKeyFile, caFile, crlFile] = flags.map((name) => reader.text(name));
  const [cert, key, clientCert, clientKey, , , auth] = flags;
  const hasFiles = certFile !== '' && keyFile !== '';
  const secure = urls.find(({ isSecure }) => isSecure);

  if (plain !== undefined && (certFile !== '' || keyFile !== '' || reader.boolean(auth))) {
    reader.warnings.push(`${plain.text} is http: connections to it are neither encrypted nor checked`);
  }
  if (secure === undefined) return undefined;

  const isAutomatic = reader.boolean(auto);
  if (isAutomatic && hasFiles) reader.warnings.push(`--${auto} is ignored: there are files`);
  if (!hasFiles && !isAutomatic) {
    reader.errors.push(`TLS key/cert (--${cert}, --${key}) must be provided for ${port} url ${secure.text}`);
  }
  if ((clientCertFile === '') !== (clientKeyFile === '')) {
    reader.errors.push(`--${clientCert} and --${clientKey} must be used together`);
  }

  const files = {
    certFile: certFile ?? '',
    keyFile: keyFile ?? '',
    ...(clientCertFile && { clientCertFile }),
    ...(clientKeyFile && { clientKeyFile }),
    ...(caFile && { caFile }),
    ...(crlFile && { crlFile }),
    ...(reader.boolean(auth) && { requireCertificate: true }),
  };
  return { files, isAutomatic: isAutomatic && !hasFiles };
}

function readVersionsAndCiphers(
  reader: EtcdFlagReader,
): Pick<TlsOptions, 'minVersion' | 'maxVersion' | 'cipherSuites'> {
  const versionOf = (name: string): 'TLSv1.2' | 'TLSv1.3' | undefined => {
    const text = reader.text(name);
    if (text === '') return undefined;
    if (text === 'TLS1.2' || text === 'TLS1.3') return text === 'TLS1.2' ? 'TLSv1.2' : 'TLSv1.3';
    reader.refuseInvalid(
      name,
      'TLS1.2 or TLS1.3',
      `unexpected TLS version ${JSON.stringify(text)} for --${name}: expected TLS1.2 or TLS1.3`,
    );
    return undefined;
  };

  const minVersion = versionOf('tls-min-version') ?? 'TLSv1.2';
  const maxVersion = versionOf('tls-max-version');
  const cipherSuites = listOf(reader, 'cipher-suites');

  if (maxVersion !== undefined && minVersion > maxVersion) {
    reader.errors.push('--tls-min-version is greater than --tls-max-version');
  }
  if (minVersion === 'TLSv1.3' && cipherSuites.length > 0) {
    reader.errors.push('cipher suites cannot be configured when only TLS1.3 is enabled');
  }
  return { minVersion, ...(maxVersion && { maxVersion }), cipherSuites };
}

function listOf(reader: EtcdFlagReader, name: string): readonly string[] {
  return reader
    .text(name)
    .split(',')
    .map((part) => part.trim())
    .filter((part) => part !== '');
}
