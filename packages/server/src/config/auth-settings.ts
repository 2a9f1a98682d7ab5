/** Settings for authentication, auditing and request rate limits. See docs/operating/users.md. */
import { boolean, duration, integer, text } from './kinds.js';
import { type Setting, setting } from './setting.js';

export interface AuthConfig {
  readonly rootPassword: string | undefined;
  readonly rootCertificate: boolean;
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
    'first password of root: the member enables authentication before it serves any client',
    { secret: true, etcd: 'refused' },
  ),
  rootCertificate: setting(
    'QUORATE_ROOT_CERTIFICATE',
    boolean,
    'root logs in with a client certificate named root: the member enables authentication before it serves any client',
    { default: false, etcd: 'refused' },
  ),
  authToken: setting(
    'QUORATE_AUTH_TOKEN',
    text('simple, or jwt,sign-method=ES256,pub-key=FILE,priv-key=FILE,ttl=10m', TOKENS),
    'tokens of users: signed by the cluster (simple), or JSON Web Tokens with your keys (jwt,…)',
    { default: 'simple', etcd: '--auth-token' },
  ),
  authTokenTtlMs: setting(
    'QUORATE_AUTH_TOKEN_TTL',
    duration(1000, 365 * 24 * HOUR_MS),
    'life of a simple token after the login and after each use',
    { default: HOUR_MS, etcd: '--auth-token-ttl' },
  ),
  passwordBytesMin: setting('QUORATE_PASSWORD_MIN', integer('bytes', 1, 128), 'shortest password of a new user', {
    default: 8,
    etcd: 'ignored',
  }),
  auditLog: setting(
    'QUORATE_AUDIT_LOG',
    text('the path of a file, or stderr', /^(?!(["'`]).*\1$)\P{Cc}+$/u),
    'file for who changed or was refused what, as JSON lines; stderr: with the log',
    { live: true, etcd: 'ignored' },
  ),
  userRequestsPerSecond: setting(
    'QUORATE_USER_REQUESTS_PER_SECOND',
    integer('requests', 1, REQUESTS_MAX),
    'most requests of a user in a second, at each member; further ones get 429 (default: no limit)',
    { live: true, etcd: 'ignored' },
  ),
  addressRequestsPerSecond: setting(
    'QUORATE_ADDRESS_REQUESTS_PER_SECOND',
    integer('requests', 1, REQUESTS_MAX),
    'most requests from an address in a second, at each member; further ones get 429 (default: no limit)',
    { live: true, etcd: 'ignored' },
  ),
};
