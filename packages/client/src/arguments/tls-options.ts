/** TLS connection options. */

import { readFileSync } from 'node:fs';
import { clearInterval, setInterval } from 'node:timers';
import type { ConnectionOptions, SecureContext, SecureContextOptions } from 'node:tls';
import { messageOf } from '@quorate/common/message-of';
import { unreadableFileError } from '@quorate/common/unreadable';
import {
  checkKeyPair,
  describeExpiry,
  describeWrongPurpose,
  EXPIRY_CHECK_MS,
  nearExpiryOf,
  parseCertificates,
  parseTrustAnchors,
  type TlsFile,
  type Validity,
  validityOf,
} from '@quorate/runtime/tls-files';
import { checks, describeValue, type OptionChecks } from '@quorate/store/arguments';
import { invalid } from '@quorate/store/common';

/** The node:tls options for certificates and ciphers. */
type Trust =
  | 'ca'
  | 'cert'
  | 'key'
  | 'passphrase'
  | 'pfx'
  | 'crl'
  | 'ciphers'
  | 'ecdhCurve'
  | 'sigalgs'
  | 'minVersion'
  | 'maxVersion';

export interface TlsOptions extends Pick<SecureContextOptions, Trust>, Pick<ConnectionOptions, 'checkServerIdentity'> {
  /**
   * Path of a PEM file with trusted CAs, instead of `ca`. This file, `certFile` and `keyFile` are reread for each new
   * connection.
   */
  readonly caFile?: string | undefined;
  /** PEM file with the client's certificate, in place of `cert`. */
  readonly certFile?: string | undefined;
  /** PEM file with the certificate's private key, in place of `key`. */
  readonly keyFile?: string | undefined;
  /** Whether to refuse a server without a valid certificate. Default: true. */
  readonly rejectUnauthorized?: boolean | undefined;
  /** Name that the server's certificate must have. Default: the endpoint's host. */
  readonly servername?: string | undefined;
}

/**
 * A validator that accepts any value. Node.js validates these TLS options itself, when tlsConnectOptionsOf() loads
 * them.
 */
const acceptAny = (_: string, value: unknown): never => value as never;

export const TLS_CHECKS: OptionChecks<TlsOptions> = {
  ca: acceptAny,
  cert: acceptAny,
  key: acceptAny,
  // Node.js would repeat a passphrase of the wrong type in its error.
  passphrase: (name, value) => checks.textOrBytes(name, value) as string,
  pfx: acceptAny,
  crl: acceptAny,
  ciphers: acceptAny,
  ecdhCurve: acceptAny,
  sigalgs: acceptAny,
  minVersion: acceptAny,
  maxVersion: acceptAny,
  caFile: checks.text,
  certFile: checks.text,
  keyFile: checks.text,
  rejectUnauthorized: checks.flag,
  servername: checks.text,
  checkServerIdentity: (name, value) => {
    if (typeof value !== 'function') throw checks.invalidValue(name, value, 'a function');
    return safeIdentityCheck(value as IdentityCheck);
  },
};

type IdentityCheck = NonNullable<TlsOptions['checkServerIdentity']>;

/**
 * Wraps the caller's `checkServerIdentity`, so that an exception fails the connection instead of crashing the process.
 */
function safeIdentityCheck(verify: IdentityCheck): IdentityCheck {
  return (host, certificate) => {
    try {
      const result: unknown = verify(host, certificate);
      if (result === undefined || result instanceof Error) return result;
      return checks.invalidValue('the result of checkServerIdentity', result, 'undefined or an Error');
    } catch (error) {
      return error instanceof Error ? error : new Error(`checkServerIdentity threw ${describeValue(error)}`);
    }
  };
}

export interface TlsConnectOptions extends ConnectionOptions {
  /** The reason why the client's certificate is unusable, if any. It explains why a server closes the connection. */
  readonly certificateProblem?: string | undefined;
  /** The common name of the client's certificate, which a server takes as the user. */
  readonly commonName?: string | undefined;
  /** Warns now and daily while the client's certificate is about to expire, until the signal is aborted. */
  readonly watchExpiry?: (signal: AbortSignal) => void;
}

/**
 * Builds the TLS connection options. Loads the certificate and key eagerly, so that invalid files fail in the Client
 * constructor.
 */
export function tlsConnectOptionsOf(options: TlsOptions): TlsConnectOptions {
  const { rejectUnauthorized, servername, checkServerIdentity, caFile, certFile, keyFile, ...material } = options;
  if (material.crl !== undefined && ('bun' in process.versions || 'deno' in process.versions)) {
    throw invalid('tls.crl requires Node.js: Bun and Deno would accept a revoked certificate');
  }

  const context = new ReloadingSecureContext(material, { ca: caFile, cert: certFile, key: keyFile });
  return {
    get secureContext(): SecureContext {
      return context.get();
    },
    get certificateProblem(): string | undefined {
      return context.certificateProblem;
    },
    get commonName(): string | undefined {
      return context.commonName;
    },
    watchExpiry: (signal) => context.watchExpiry(signal),
    ...(rejectUnauthorized === undefined ? {} : { rejectUnauthorized }),
    ...(servername === undefined ? {} : { servername }),
    ...(checkServerIdentity === undefined ? {} : { checkServerIdentity }),
  };
}

type Files = Readonly<Record<'ca' | 'cert' | 'key', string | undefined>>;

/** The day's warnings. A program may create a client for each request. */
const warned = { day: 0, texts: new Set<string>() };

/**
 * A TLS context that reloads when its files change. If the files are invalid (half-written, say), the last good context
 * is kept.
 */
class ReloadingSecureContext {
  certificateProblem: string | undefined;
  commonName: string | undefined;
  readonly #material: SecureContextOptions;
  readonly #files: readonly (readonly [name: string, file: string])[];
  #contents: readonly Buffer[] = [];
  #context: SecureContext;
  #validity: Validity | undefined;

  constructor(material: SecureContextOptions, files: Files) {
    this.#material = material;
    this.#files = Object.entries(files).flatMap(([name, file]) => (file === undefined ? [] : [[name, file] as const]));
    try {
      this.#contents = this.#read();
      this.#context = this.#createContext(this.#contents);
    } catch (error) {
      throw invalid(`tls: ${messageOf(error)}`, error);
    }
  }

  get(): SecureContext {
    if (this.#files.length === 0) return this.#context;
    try {
      const contents = this.#read();
      if (contents.some((content, index) => !content.equals(this.#contents[index] ?? content))) {
        this.#context = this.#createContext(contents);
        this.#contents = contents;
      }
    } catch {
      // Keep the last good context, and retry the reload on the next connection.
    }
    return this.#context;
  }

  watchExpiry(signal: AbortSignal): void {
    if (this.#validity === undefined) return;
    const check = (): void => {
      this.get();
      const [expiry, day] = [this.#validity && nearExpiryOf(this.#validity), Math.floor(Date.now() / EXPIRY_CHECK_MS)];
      if (warned.day !== day) Object.assign(warned, { day, texts: new Set() });
      const text = expiry && `client ${JSON.stringify(this.commonName ?? '')}: ${describeExpiry(expiry)}`;
      if (text === undefined || warned.texts.has(text)) return;
      warned.texts.add(text);
      process.emitWarning(text, { code: 'QUORATE_CERTIFICATE' });
    };

    check();
    const timer = setInterval(check, EXPIRY_CHECK_MS).unref();
    signal.addEventListener('abort', () => clearInterval(timer));
  }

  #read(): readonly Buffer[] {
    return this.#files.map(([, file]) => {
      try {
        return readFileSync(file);
      } catch (error) {
        throw unreadableFileError(file, error);
      }
    });
  }

  #createContext(contents: readonly Buffer[]): SecureContext {
    const fromFiles = Object.fromEntries(this.#files.map(([name], index) => [name, contents[index]]));
    const material: SecureContextOptions = { ...this.#material, ...fromFiles };
    const [ca, cert, key] = (['ca', 'cert', 'key'] as const).map((option) => this.#tlsFileOf(option, material[option]));
    const chain = cert && (key ? checkKeyPair(cert, key, material.passphrase) : parseCertificates(cert));
    const leaf = chain?.[0];
    const anchors = { ...(ca && { ca: parseTrustAnchors(ca) }), allowPartialTrustChain: true };
    // OpenSSL can check revocation lists only along a chain that ends at a root.
    const { createSecureContext } = process.getBuiltinModule('node:tls');
    const context = createSecureContext({ ...material, ...(material.crl === undefined && anchors) });
    this.#validity = cert && chain && validityOf(cert.name, chain);
    this.certificateProblem = cert && leaf && describeWrongPurpose(cert.name, leaf, 'clientAuth');
    // A server takes the last of several common names. A certificate may also have no subject at all.
    this.commonName = [leaf?.toLegacyObject().subject?.CN].flat().at(-1);
    return context;
  }

  /**
   * Returns a TLS option's content, with a file or option name for error messages. Returns undefined for forms that
   * only Node.js validates, such as several keys.
   */
  #tlsFileOf(option: keyof Files, value: unknown): TlsFile | undefined {
    const file = this.#files.find(([name]) => name === option)?.[1];
    const parts: readonly unknown[] = option === 'ca' && Array.isArray(value) ? value : [value];
    if (!parts.every((part) => typeof part === 'string' || Buffer.isBuffer(part))) return undefined;
    const content = parts.map((part) => part.toString('latin1')).join('\n');
    return content === '' && file === undefined ? undefined : { name: file ?? `the option ${option}`, content };
  }
}
