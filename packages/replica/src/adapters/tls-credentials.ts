/**
 * Loads a port's certificate, key, CAs and revocation list, and reloads them when the files change. If the new files are unreadable or do
 * not match, for example halfway through an update, the previous credentials stay in use.
 */
import { X509Certificate } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { createSecureContext, type SecureContext, type SecureContextOptions, type SecureVersion } from 'node:tls';
import { type Revocations, readRevocations } from './revocations.js';
import { opensslCiphers } from './tls-ciphers.js';
import type { TlsOptions } from './tls-options.js';
import { WatchedFiles } from './watched-files.js';

interface Loaded {
  /** Contents of all files, kept to detect changes. */
  readonly files: readonly Buffer[];
  readonly server: SecureContextOptions;
  readonly dialling: SecureContext;
  readonly client: SecureContextOptions;
  readonly authorities: readonly string[];
  readonly revocations: Revocations | undefined;
  readonly expiry: { readonly file: string; readonly atMs: number };
}

export interface TlsListener {
  /** Called after changed files have been reloaded. */
  changed?(): void;
  /** Called when a reload fails. The previous credentials stay in use. */
  refused?(error: Error): void;
}

/** Cache of loaded credentials, keyed by their JSON-encoded options. */
const OPEN = new Map<string, TlsCredentials>();

export class TlsCredentials {
  readonly options: TlsOptions;
  /** Number of failed reloads. */
  reloadFailures = 0;
  readonly #listeners = new Set<TlsListener>();
  readonly #watched: WatchedFiles;
  #loaded: Loaded;
  #reloading: Promise<void> = Promise.resolve();
  /** Message of the last reload error, kept to avoid reporting it twice. */
  #problem = '';

  #users = 0;

  private constructor(options: TlsOptions, loaded: Loaded) {
    this.options = options;
    this.#loaded = loaded;
    this.#watched = new WatchedFiles(filesOf(options), () => void this.reload());
  }

  /** Loads the credentials. Ports with identical options share one instance. Rejects with an Error that names the unusable file. */
  static async load(options: TlsOptions): Promise<TlsCredentials> {
    const key = JSON.stringify(options, Object.keys(options).toSorted());
    const contents = OPEN.has(key) ? undefined : await contentsOf(options);
    const credentials = OPEN.get(key) ?? new TlsCredentials(options, readAll(options, contents ?? []));
    OPEN.set(key, credentials);
    credentials.#users += 1;
    return credentials;
  }

  /** Reloads the TLS files for every port in this process. */
  static async reloadAll(): Promise<void> {
    await Promise.all([...OPEN.values()].map((credentials) => credentials.reload()));
  }

  /** Secure context options for inbound connections. */
  get server(): SecureContextOptions {
    return this.#loaded.server;
  }

  /** Secure context options for outbound connections. */
  get client(): SecureContextOptions {
    return this.#loaded.client;
  }

  /** The secure context for outbound connections, cached because creating one is slow. */
  get dialling(): SecureContext {
    return this.#loaded.dialling;
  }

  /** The trusted CAs in PEM. If empty, the system's CAs are used. */
  get authorities(): readonly string[] {
    return this.#loaded.authorities;
  }

  get revoked(): ReadonlySet<string> {
    return this.#loaded.revocations?.serials ?? NONE;
  }

  /** The earliest certificate expiry time, and the file containing that certificate. */
  get expiry(): Loaded['expiry'] {
    return this.#loaded.expiry;
  }

  /** Time at which the loaded certificate revocation list is due to be replaced by a newer one, in milliseconds since 1970. */
  get revocationsUntilMs(): number | undefined {
    return this.#loaded.revocations?.nextUpdateMs;
  }

  get requiresCertificate(): boolean {
    return this.options.requireCertificate ?? this.options.caFile !== undefined;
  }

  /** Subscribes `listener` to file changes. Returns a function that unsubscribes it. */
  listen(listener: TlsListener): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Reloads the files and never rejects. On failure, counts and reports the error and keeps the previous credentials. */
  reload(): Promise<void> {
    this.#reloading = this.#reloading.then(() => this.#reload());
    return this.#reloading;
  }

  async #reload(): Promise<void> {
    try {
      const files = await contentsOf(this.options);
      const isSame = files.every((content, index) => content.equals(this.#loaded.files[index] ?? content));
      if (!isSame) {
        this.#loaded = readAll(this.options, files);
        for (const listener of this.#listeners) listener.changed?.();
      }
      this.#problem = '';
    } catch (error) {
      const { message } = error as Error;
      if (message === this.#problem) return;
      this.#problem = message;
      this.reloadFailures += 1;
      for (const listener of this.#listeners) listener.refused?.(error as Error);
    }
  }

  /** Releases the credentials. Call close() once for each load(). */
  close(): void {
    this.#users -= 1;
    if (this.#users > 0) return;
    this.#watched.close();
    for (const [key, credentials] of OPEN) if (credentials === this) OPEN.delete(key);
  }
}

const NONE: ReadonlySet<string> = new Set();

/** Lists the paths of the configured TLS files, in the order that readAll() expects. */
function filesOf({ certFile, keyFile, clientCertFile, clientKeyFile, caFile, crlFile }: TlsOptions): readonly string[] {
  return [certFile, keyFile, clientCertFile ?? certFile, clientKeyFile ?? keyFile, caFile ?? '', crlFile ?? ''].filter(
    (file) => file !== '',
  );
}

function contentsOf(options: TlsOptions): Promise<readonly Buffer[]> {
  return Promise.all(
    filesOf(options).map(async (file) => {
      try {
        return await readFile(file);
      } catch (cause) {
        throw new Error(`${file} cannot be read: ${(cause as Error).message}`, { cause });
      }
    }),
  );
}

function readAll(options: TlsOptions, files: readonly Buffer[]): Loaded {
  const { certFile, keyFile, caFile, crlFile, minVersion = 'TLSv1.2', maxVersion, cipherSuites } = options;
  const { clientCertFile = certFile, clientKeyFile = keyFile } = options;
  const [cert, key, clientCert, clientKey, ...lists] = files;
  const expiries = [expiryOf(certFile, cert), expiryOf(clientCertFile, clientCert)];
  const authorities = caFile === undefined ? [] : certificatesIn(caFile, lists.shift());
  const [crl] = lists;
  const common = {
    ...(authorities.length > 0 && { ca: [...authorities] }),
    minVersion: minVersion as SecureVersion,
    ...(maxVersion && { maxVersion }),
    ...(cipherSuites && cipherSuites.length > 0 && { ciphers: opensslCiphers(cipherSuites), honorCipherOrder: true }),
  };
  const server = { ...common, cert, key };
  const client = { ...common, cert: clientCert, key: clientKey };
  pairOf(certFile, keyFile, server);
  return {
    files,
    server,
    client,
    dialling: pairOf(clientCertFile, clientKeyFile, client),
    authorities,
    revocations: crl && named(crlFile ?? '', () => readRevocations(crl)),
    expiry: expiries.reduce((first, one) => (one.atMs < first.atMs ? one : first)),
  };
}

function expiryOf(file: string, content: Buffer | undefined): Loaded['expiry'] {
  const times = certificatesIn(file, content).map((pem) => Date.parse(new X509Certificate(pem).validTo));
  return { file, atMs: Math.min(...times) };
}

/** Creates a secure context. Throws if the key does not match the certificate. */
function pairOf(certFile: string, keyFile: string, material: SecureContextOptions): SecureContext {
  return named(`${certFile} with ${keyFile}`, () => {
    try {
      return createSecureContext(material);
    } catch (error) {
      const isForeign = (error as NodeJS.ErrnoException).code === 'ERR_OSSL_X509_KEY_VALUES_MISMATCH';
      throw isForeign ? new Error('the key does not belong to the certificate', { cause: error }) : error;
    }
  });
}

/** Splits a PEM file into certificates and validates each, because Node.js would silently skip malformed ones. */
function certificatesIn(file: string, content: Buffer | undefined): readonly string[] {
  const text = content?.toString('latin1') ?? '';
  const certificates = text.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];
  return named(file, () => {
    if (certificates.length === 0 || certificates.length !== text.split('-----BEGIN CERTIFICATE-----').length - 1) {
      throw new Error('there is no certificate in PEM, or one is cut off');
    }
    return certificates.filter((certificate) => new X509Certificate(certificate).raw.length > 0);
  });
}

function named<T>(file: string, read: () => T): T {
  try {
    return read();
  } catch (cause) {
    throw new Error(`${file} cannot be used: ${(cause as Error).message}`, { cause });
  }
}
