/**
 * Loads a port's certificate, key, CAs and revocation list, and reloads them when the files change. If the new files
 * are unreadable or do not match, for example halfway through an update, the previous credentials stay in use.
 */
import type { X509Certificate } from 'node:crypto';
import type { SecureContext, SecureContextOptions } from 'node:tls';
import { isDeepStrictEqual } from 'node:util';
import type { CertificatePurpose } from '@quorate/runtime/tls-files';
import type { TlsOptions } from '../interfaces/tls-options.js';
import { WatchedFiles } from '../system/watched-files.js';
import { matchesHost } from './hosts.js';
import { filesOf, parseTlsFiles, readTlsFiles, type TlsMaterial } from './material.js';
import type { Revocations } from './revocations.js';

export interface TlsListener {
  /** Called after changed files have been reloaded. */
  changed?(): void;
  /** Called when a reload fails. The previous credentials stay in use. */
  refused?(error: Error): void;
}

/** Cache of loaded credentials, keyed by their JSON-encoded options. */
const CACHE = new Map<string, TlsCredentials>();

export class TlsCredentials {
  readonly options: TlsOptions;
  /** Number of failed reloads. */
  reloadFailures = 0;
  readonly #listeners = new Set<TlsListener>();
  readonly #watchedFiles: WatchedFiles;
  #material: TlsMaterial;
  #reloading: Promise<void> = Promise.resolve();
  /** Message of the last reload error, kept to avoid reporting it twice. */
  #lastError = '';

  #refCount = 0;

  private constructor(options: TlsOptions, loaded: TlsMaterial) {
    this.options = options;
    this.#material = loaded;
    this.#watchedFiles = new WatchedFiles(filesOf(options), () => void this.reload());
  }

  /**
   * Loads the credentials. Ports with identical options share one instance. Rejects with an Error that names the
   * unusable file.
   */
  static async load(options: TlsOptions): Promise<TlsCredentials> {
    const key = JSON.stringify(options, Object.keys(options).toSorted());
    const contents = CACHE.has(key) ? undefined : await readTlsFiles(options);
    const credentials = CACHE.get(key) ?? new TlsCredentials(options, parseTlsFiles(options, contents ?? new Map()));
    CACHE.set(key, credentials);
    credentials.#refCount += 1;
    return credentials;
  }

  /** Reloads the TLS files for every port in this process. */
  static async reloadAll(): Promise<void> {
    await Promise.all([...CACHE.values()].map((credentials) => credentials.reload()));
  }

  /** Secure context options for inbound connections. */
  get server(): SecureContextOptions {
    return this.#material.server;
  }

  /** Secure context options for outbound connections. */
  get client(): SecureContextOptions {
    return this.#material.client;
  }

  /** The secure context for outbound connections, cached because creating one is slow. */
  get clientContext(): SecureContext {
    return this.#material.clientContext;
  }

  /** The trusted CAs. If empty, the system's CAs are used. */
  get authorities(): readonly X509Certificate[] {
    return this.#material.authorities;
  }

  get revoked(): Revocations['revoked'] {
    return this.#material.revocations.revoked;
  }

  /** The earliest expiry of the port's certificates and CAs, and the file that holds that certificate. */
  get expiry(): TlsMaterial['expiry'] {
    return this.#material.expiry;
  }

  /**
   * Time at which the loaded certificate revocation list is due to be replaced by a newer one, in milliseconds
   * since 1970.
   */
  get revocationsUntilMs(): number | undefined {
    return this.#material.revocations.nextUpdateMs;
  }

  get requiresCertificate(): boolean {
    return this.options.requireCertificate ?? this.options.caFile !== undefined;
  }

  /** Whether this port's certificate is valid for a host name or an IP address. */
  namesHost(host: string): boolean {
    return matchesHost(this.#material.serverCertificate, host);
  }

  /** Returns the reasons why peers will reject this port's certificate for any of `purposes`. */
  keyUsageProblems(...purposes: readonly CertificatePurpose[]): readonly string[] {
    return purposes.flatMap((purpose) => this.#material.keyUsageProblems[purpose] ?? []);
  }

  /** Subscribes `listener` to file changes. Returns a function that unsubscribes it. */
  listen(listener: TlsListener): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /**
   * Reloads the files and never rejects. On failure, counts and reports the error and keeps the previous credentials.
   */
  reload(): Promise<void> {
    this.#reloading = this.#reloading.then(() => this.#reload());
    return this.#reloading;
  }

  async #reload(): Promise<void> {
    try {
      const [before, contents] = [this.#material.contents, await readTlsFiles(this.options)];
      const isSame = filesOf(this.options).every((file) => isDeepStrictEqual(before.get(file), contents.get(file)));
      if (!isSame) {
        this.#material = parseTlsFiles(this.options, contents);
        for (const listener of this.#listeners) listener.changed?.();
      }
      this.#lastError = '';
    } catch (error) {
      const { message } = error as Error;
      if (message === this.#lastError) return;
      this.#lastError = message;
      this.reloadFailures += 1;
      for (const listener of this.#listeners) listener.refused?.(error as Error);
    }
  }

  /** Releases the credentials. Call close() once for each load(). */
  close(): void {
    this.#refCount -= 1;
    if (this.#refCount > 0) return;
    this.#watchedFiles.close();
    for (const [key, credentials] of CACHE) if (credentials === this) CACHE.delete(key);
  }
}
