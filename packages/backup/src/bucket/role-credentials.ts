/**
 * Fetches and renews the temporary credentials of a role: for a web identity token, or from a container's agent.
 * Requests go only to addresses given in environment variables.
 */
import { BucketError } from '../common/errors.js';
import { type BucketCredentials, type CredentialSource, checkedCredentials, parseCredentials } from './credentials.js';
import { type BucketRequest, send } from './http.js';
import { elementText, failureOf } from './s3-responses.js';
import { readSettingFile } from './setting-file.js';
import { type Environment, invalidSetting } from './target.js';

const TIMEOUT_MS = 5_000;
const RESPONSE_BYTES_MAX = 64 * 1024;
/** Milliseconds between two attempts to renew credentials that are still valid. */
const RENEWAL_PAUSE_MS = 10_000;
/** The assumed lifetime of credentials without an expiry. */
const LIFETIME_MS = 900_000;

interface TemporaryCredentials {
  readonly credentials: BucketCredentials;
  readonly expiration: string | undefined;
}

type CredentialFetcher = (ca: string | undefined) => Promise<TemporaryCredentials>;

/** Returns undefined unless the variables name a role. No request is sent before the first use. */
export function roleCredentials(
  env: Environment,
  ca?: string,
  dateMs: () => number = Date.now,
): CredentialSource | undefined {
  const fetch = webIdentityFetcher(env) ?? containerFetcher(env);
  return fetch && withRenewal(() => fetch(ca), dateMs);
}

function urlFromEnv(env: Environment, variable: string): URL | undefined {
  const text = env[variable];
  if (!text) return undefined;
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (url === undefined || !/^https?:$/.test(url.protocol)) throw invalidSetting(`${variable} must be an HTTP URL`);
  return url;
}

function webIdentityFetcher(env: Environment): CredentialFetcher | undefined {
  const { AWS_WEB_IDENTITY_TOKEN_FILE: file, AWS_ROLE_ARN: role } = env;
  if (!file) return undefined;
  if (!role) throw invalidSetting('AWS_WEB_IDENTITY_TOKEN_FILE requires AWS_ROLE_ARN');

  const url = urlFromEnv(env, 'AWS_ENDPOINT_URL_STS') ?? urlFromEnv(env, 'AWS_ENDPOINT_URL');
  if (url === undefined) {
    throw invalidSetting(
      'web identity credentials require AWS_ENDPOINT_URL_STS, such as https://sts.eu-central-1.amazonaws.com, or QUORATE_BACKUP_S3_AWS_SDK=true',
    );
  }

  return async (ca) => {
    const form = new URLSearchParams({
      Action: 'AssumeRoleWithWebIdentity',
      Version: '2011-06-15',
      RoleArn: role,
      RoleSessionName: env['AWS_ROLE_SESSION_NAME'] || 'quorate',
      // The file is read each time, because the platform replaces the token before it expires.
      WebIdentityToken: (await readSettingFile('web identity token file', file)).trim(),
    });
    const headers = { 'content-type': 'application/x-www-form-urlencoded' };
    const xml = await requestCredentials({ method: 'POST', url, headers, body: Buffer.from(form.toString()) }, ca);

    const [id, secret, token] = ['AccessKeyId', 'SecretAccessKey', 'SessionToken'].map((name) =>
      elementText(xml, name),
    );
    const credentials = checkedCredentials(`the response from ${url.origin}`, id, secret, token);
    return { credentials, expiration: elementText(xml, 'Expiration') };
  };
}

function containerFetcher(env: Environment): CredentialFetcher | undefined {
  const url = urlFromEnv(env, 'AWS_CONTAINER_CREDENTIALS_FULL_URI');
  if (url === undefined) {
    if (!env['AWS_CONTAINER_CREDENTIALS_RELATIVE_URI']) return undefined;
    throw invalidSetting(
      'AWS_CONTAINER_CREDENTIALS_RELATIVE_URI does not include a host: set AWS_CONTAINER_CREDENTIALS_FULL_URI ' +
        "to the agent's address followed by that path, or set QUORATE_BACKUP_S3_AWS_SDK=true",
    );
  }

  const { AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE: file, AWS_CONTAINER_AUTHORIZATION_TOKEN: given } = env;
  return async (ca) => {
    const token = (file ? await readSettingFile('authorization token file', file) : given)?.trim();
    const json = await requestCredentials(
      { method: 'GET', url, headers: token ? { authorization: token } : {}, body: undefined },
      ca,
    );
    const credentials = parseCredentials(json, `the response from ${url.origin}`, 'default');
    return { credentials, expiration: /"Expiration"\s*:\s*"([^"]*)"/.exec(json)?.[1] };
  };
}

async function requestCredentials(
  request: Pick<BucketRequest, 'method' | 'url' | 'headers' | 'body'>,
  ca: string | undefined,
): Promise<string> {
  const failed = (problem: string): string => `failed to get credentials from ${request.url.origin}: ${problem}`;

  const limits = { bytesMax: RESPONSE_BYTES_MAX, timeoutMs: TIMEOUT_MS, ca: undefined, signal: undefined };
  const response = await send({ ...request, ...limits })
    .catch((error: NodeJS.ErrnoException) => {
      // The service may have a public certificate, or share the bucket's private CA, as MinIO's does.
      if (ca === undefined || !/CERT|UNABLE_TO_/.test(error.code ?? '')) throw error;
      return send({ ...request, ...limits, ca });
    })
    .catch((error: unknown) => {
      const { code, message } = error as NodeJS.ErrnoException;
      throw new BucketError('unavailable', failed(code ?? message));
    });
  if (response.status === 200) return response.body?.toString() ?? '';

  const { kind, code = '' } = failureOf(response);
  const isTransient = kind === 'unavailable' || code === 'IDPCommunicationError';
  throw new BucketError(
    isTransient ? 'unavailable' : 'denied',
    failed(`status ${response.status} ${code}`.trim()),
    true,
  );
}

/**
 * Renews from half of the lifetime on, in the background, so that a slow or failing service holds up no request before
 * the expiry.
 */
export function withRenewal(fetch: () => Promise<TemporaryCredentials>, dateMs: () => number): CredentialSource {
  let cached: { readonly credentials: BucketCredentials; readonly expiresMs: number } | undefined;
  let renewAtMs = 0;
  let running: Promise<BucketCredentials> | undefined;

  const renew = async (): Promise<BucketCredentials> => {
    try {
      const { credentials, expiration = '' } = await fetch();
      cached = { credentials, expiresMs: Date.parse(expiration) || dateMs() + LIFETIME_MS };
      renewAtMs = (dateMs() + cached.expiresMs) / 2;
      return credentials;
    } finally {
      renewAtMs = Math.max(renewAtMs, dateMs() + RENEWAL_PAUSE_MS);
      running = undefined;
    }
  };

  return async () => {
    if (cached === undefined || dateMs() >= cached.expiresMs) return await (running ??= renew());
    if (dateMs() >= renewAtMs) (running ??= renew()).catch(() => undefined);
    return cached.credentials;
  };
}
