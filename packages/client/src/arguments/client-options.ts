/** The options of a client, their defaults and their limits. */

import type { Check, OptionChecks } from '@quorate/store/arguments';
import { checks } from '@quorate/store/arguments';
import { invalid } from '@quorate/store/common';
import type { Password, PasswordSource } from '../common/password.js';
import { originsOf } from './endpoints.js';
import { TLS_CHECKS, type TlsConnectOptions, type TlsOptions, tlsConnectOptionsOf } from './tls-options.js';

export type { TlsOptions } from './tls-options.js';

export interface Credentials<Secret = string> {
  readonly user: string;
  readonly password: Secret;
}

/** `Secret` is the type of the password: options with a function are, for example, `ClientOptions<() => string>`. */
export interface ClientOptions<Secret = string> {
  /**
   * Up to 64 endpoints: `host:port`, `http://host:port`, `https://host:port`, or `unix:PATH` for a Unix socket or a
   * Windows pipe. The client tries them in this order.
   */
  readonly endpoints: readonly string[];
  /** TLS options. With them, every TCP endpoint must begin with `https://`. */
  readonly tls?: TlsOptions | undefined;
  /**
   * Credentials for a cluster with authentication enabled. The client calls a `password` function before each login, so
   * that the password can change while the program runs.
   */
  readonly auth?: Credentials<Secret> | undefined;
  /** Timeout for calls without `deadlineMs`, including retries. Default: 10,000 ms. */
  readonly callTimeoutMs?: number | undefined;
  /** Timeout for connecting to an endpoint. Default: 2,000 ms. */
  readonly connectTimeoutMs?: number | undefined;
  /**
   * The client pings a connection that has active calls but has received nothing for this long. Default: 10,000 ms.
   * etcd servers require at least 5,000 ms. A call that waits causes a ping much sooner.
   */
  readonly keepAliveMs?: number | undefined;
  /** How long to wait for data after a ping before closing the connection. Default: 5,000 ms. */
  readonly keepAliveTimeoutMs?: number | undefined;
  /** Pause after all endpoints have failed. It doubles each time, up to `backoffMaxMs`. Default: 50 ms. */
  readonly backoffMs?: number | undefined;
  /** Longest pause after all endpoints have failed. Default: 2,000 ms. */
  readonly backoffMaxMs?: number | undefined;
  /**
   * Maximum number of concurrent calls and streams. Further calls wait, up to their deadline. They are rejected at once
   * if streams, such as watches, take up the whole number. Subscriptions to channels are counted apart, up to the same
   * number. Default: 8,192.
   */
  readonly callsMax?: number | undefined;
  /** Maximum response size in bytes. Default: 256 MiB, because a range read returns all its keys in one response. */
  readonly messageBytesMax?: number | undefined;
}

export type Settings = Readonly<Record<Exclude<keyof ClientOptions, 'tls' | 'auth' | 'endpoints'>, number>>;

const DEFAULTS: Settings = {
  callTimeoutMs: 10_000,
  connectTimeoutMs: 2_000,
  keepAliveMs: 10_000,
  keepAliveTimeoutMs: 5_000,
  backoffMs: 50,
  backoffMaxMs: 2_000,
  callsMax: 8_192,
  messageBytesMax: 256 * 1024 * 1024,
};

/** Maximum delay that a Node.js timer supports. */
export const DURATION_MAX_MS: number = 2 ** 31 - 1;

const checkSetting: Check<number> = checks.integer(1, DURATION_MAX_MS);

const checkCredentials: Check<PasswordSource> = (_, value) => {
  const { user, password } = (value ?? {}) as Partial<Credentials>;
  // Error messages omit the value, which may contain a password.
  if (typeof user !== 'string' || password === undefined || !['string', 'function'].includes(typeof password)) {
    throw invalid('auth must be { user, password }, where user is a string and password is a string or a function');
  }
  return { user, password };
};

export const CLIENT_OPTION_CHECKS: OptionChecks<ClientOptions<Password>> = {
  endpoints: (_, value) => originsOf(value),
  tls: (name, value) => checks.optionsOf(name, value, TLS_CHECKS),
  auth: checkCredentials,
  callTimeoutMs: checkSetting,
  connectTimeoutMs: checkSetting,
  keepAliveMs: checkSetting,
  keepAliveTimeoutMs: checkSetting,
  backoffMs: checkSetting,
  backoffMaxMs: checkSetting,
  callsMax: checkSetting,
  messageBytesMax: checkSetting,
};

/** Validated client options, with defaults filled in. */
export interface ClientConfig {
  readonly origins: readonly string[];
  /** TLS connection options. */
  readonly security: TlsConnectOptions;
  readonly auth: PasswordSource | undefined;
  readonly settings: Settings;
}

export function configOf(options: unknown): ClientConfig {
  const { endpoints, tls, auth, ...settings } = checks.optionsOf('Client', options, CLIENT_OPTION_CHECKS);
  const plain = endpoints?.find((origin) => origin.startsWith('http:'));
  if (tls !== undefined && plain !== undefined) {
    throw invalid(`the option "tls" would have no effect on ${plain}: write ${plain.replace('http', 'https')}`);
  }

  const given = Object.fromEntries(Object.entries(settings).filter(([, value]) => value !== undefined));
  return {
    origins: endpoints ?? originsOf(undefined),
    security: tls === undefined ? {} : tlsConnectOptionsOf(tls),
    auth,
    settings: { ...DEFAULTS, ...given },
  };
}
