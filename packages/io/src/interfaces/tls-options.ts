/** TLS settings of a port. */

export interface TlsOptions {
  /** PEM file with the certificate, followed by any intermediate certificates. */
  readonly certFile: string;
  /** PEM file with the certificate's private key. */
  readonly keyFile: string;
  /** Certificate to present on outbound connections. Default: `certFile`. */
  readonly clientCertFile?: string | undefined;
  /** Private key of `clientCertFile`. */
  readonly clientKeyFile?: string | undefined;
  /**
   * PEM file with the trusted CAs, root or intermediate. If set, clients need a certificate by default. Default: the
   * system's CAs.
   */
  readonly caFile?: string | undefined;
  /** Whether inbound connections must present a certificate. Default: true if `caFile` is set. */
  readonly requireCertificate?: boolean | undefined;
  /** File with revoked certificates, in PEM or DER. */
  readonly crlFile?: string | undefined;
  /** A further file with revoked certificates, which need not exist yet. `quorate certificates --revoke` writes one. */
  readonly optionalCrlFile?: string | undefined;
  /** Allowed common names. A certificate must have one of them. Default: any name. */
  readonly allowedNames?: readonly string[] | undefined;
  /** Allowed host names. A certificate must be valid for one of them. Default: any host. */
  readonly allowedHosts?: readonly string[] | undefined;
  /**
   * If true, an inbound connection must come from an IP address or host name listed in its certificate. A certificate
   * that lists neither is accepted from anywhere. Default: false.
   */
  readonly checkSource?: boolean | undefined;
  /** Whether to verify the server's certificate on outbound connections. Default: true. */
  readonly verifyServers?: boolean | undefined;
  /** Lowest version of TLS. Default: TLSv1.2. */
  readonly minVersion?: 'TLSv1.2' | 'TLSv1.3' | undefined;
  /** Maximum TLS version. Default: the highest that Node.js supports. */
  readonly maxVersion?: 'TLSv1.2' | 'TLSv1.3' | undefined;
  /** Allowed cipher suites, such as TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256. Default: Node.js's default suites. */
  readonly cipherSuites?: readonly string[] | undefined;
  /**
   * Whether to accept connections without TLS. Accepting them lets a running cluster migrate to TLS. Default:
   * `refused`.
   */
  readonly plain?: 'refused' | 'allowed' | undefined;
  /** The only peer addresses (host:port) at which `plain: 'allowed'` holds. Default: all. @internal */
  readonly plainAt?: readonly string[];
}
