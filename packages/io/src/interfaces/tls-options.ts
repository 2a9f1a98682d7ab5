/** TLS settings of a port. */

export interface TlsOptions {
  /** PEM file with the certificate, followed by any intermediate certificates. */
  readonly certFile: string;
  /** PEM file with the certificate's private key. */
  readonly keyFile: string;
  /** Certificate to present on outbound connections. Default: `certFile`. */
  readonly clientCertFile?: string;
  /** Private key of `clientCertFile`. */
  readonly clientKeyFile?: string;
  /**
   * PEM file with the trusted CAs, root or intermediate. If set, clients need a certificate by default. Default: the
   * system's CAs.
   */
  readonly caFile?: string;
  /** Whether inbound connections must present a certificate. Default: true if `caFile` is set. */
  readonly requireCertificate?: boolean;
  /** File with revoked certificates, in PEM or DER. */
  readonly crlFile?: string;
  /** A further file with revoked certificates, which need not exist yet. `quorate certificates --revoke` writes one. */
  readonly optionalCrlFile?: string;
  /** Allowed common names. A certificate must have one of them. Default: any name. */
  readonly allowedNames?: readonly string[];
  /** Allowed host names. A certificate must be valid for one of them. Default: any host. */
  readonly allowedHosts?: readonly string[];
  /**
   * If true, an inbound connection must come from an IP address or host name listed in its certificate. A certificate
   * that lists neither is accepted from anywhere. Default: false.
   */
  readonly checkSource?: boolean;
  /** Whether to verify the server's certificate on outbound connections. Default: true. */
  readonly verifyServers?: boolean;
  /** Lowest version of TLS. Default: TLSv1.2. */
  readonly minVersion?: 'TLSv1.2' | 'TLSv1.3';
  /** Maximum TLS version. Default: the highest that Node.js supports. */
  readonly maxVersion?: 'TLSv1.2' | 'TLSv1.3';
  /** Allowed cipher suites, such as TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256. Default: Node.js's default suites. */
  readonly cipherSuites?: readonly string[];
  /**
   * Whether to accept connections without TLS. Accepting them lets a running cluster migrate to TLS. Default:
   * `refused`.
   */
  readonly plain?: 'refused' | 'allowed';
  /** The only peer addresses (host:port) at which `plain: 'allowed'` holds. Default: all. @internal */
  readonly plainAt?: readonly string[];
}
