/** Settings for authentication, auditing and request rate limits. See docs/operating/users.md. */
import { boolean, duration, integer, text } from './kinds.js';
import { type Setting, setting } from './setting.js';

export interface AuthConfig {
  readonly rootPassword: string | undefined;
  readonly rootCertificate: boolean | undefined;
  readonly authToken: string;
  readonly authTokenTtlMs: number;
  readonly passwordBytesMin: number;
  readonly auditLog: string | undefined;
  readonly userRequestsPerSecond: number | undefined;
  readonly addressRequestsPerSecond: number | undefined;
}

const HOUR_MS = 60 * 60_000;
const REQUESTS_MAX = 1_000_000;
/** Matches the syntax of etcd's --auth-token flag. */
const TOKENS = /^(?:simple|jwt(?:,[a-z-]+=[^,\p{Cc}]+)+)$/u;

export const authSettings: { readonly [K in keyof AuthConfig]: Setting<NonNullable<AuthConfig[K]>> } = {
  rootPassword: setting(
    'QUORATE_ROOT_PASSWORD',
    text('one line of at most 1024 characters', /^\P{Cc}{1,1024}$/u),
    'password of the root user; setting it enables authentication before any client is served, and a restart with ' +
      'another value changes the password',
    { secret: true, etcd: 'refused' },
  ),
  rootCertificate: setting(
    'QUORATE_ROOT_CERTIFICATE',
    boolean,
    'enable authentication before serving any client, ' +
      'and let root log in with a client certificate whose common name is "root". With QUORATE_TLS_DIR and no root ' +
      'password, this setting is required: false gives every client certificate full access',
    { etcd: 'refused' },
  ),
  authToken: setting(
    'QUORATE_AUTH_TOKEN',
    text('simple, or jwt,sign-method=ES256,pub-key=FILE,priv-key=FILE,ttl=10m', TOKENS),
    'type of authentication token: "simple" (signed by the cluster) ' +
      'or "jwt,OPTIONS" (JSON Web Tokens signed with your own keys)',
    { default: 'simple', etcd: '--auth-token' },
  ),
  authTokenTtlMs: setting(
    'QUORATE_AUTH_TOKEN_TTL',
    duration(1000, 365 * 24 * HOUR_MS),
    'how long an authentication token of type "simple" stays valid after login or its most recent use',
    { default: HOUR_MS, etcd: '--auth-token-ttl' },
  ),
  passwordBytesMin: setting(
    'QUORATE_PASSWORD_MIN',
    integer('bytes', 1, 128),
    'minimum password length for new users, in bytes',
    {
      default: 8,
      etcd: 'ignored',
    },
  ),
  auditLog: setting(
    'QUORATE_AUDIT_LOG',
    text('a file path, or stderr', /^(?!(["'`]).*\1$)\P{Cc}+$/u),
    'file in which to record changes and denied requests as JSON lines, or "stderr" to use the server log',
    { live: true, etcd: 'ignored' },
  ),
  userRequestsPerSecond: setting(
    'QUORATE_USER_REQUESTS_PER_SECOND',
    integer('requests', 1, REQUESTS_MAX),
    'maximum requests per second per user on each member; excess requests get HTTP 429 (default: no limit)',
    { live: true, etcd: 'ignored' },
  ),
  addressRequestsPerSecond: setting(
    'QUORATE_ADDRESS_REQUESTS_PER_SECOND',
    integer('requests', 1, REQUESTS_MAX),
    'maximum requests per second per client address on each member; excess requests get HTTP 429 (default: no limit)',
    { live: true, etcd: 'ignored' },
  ),
};
