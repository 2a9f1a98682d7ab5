/** Finds the credentials for S3: in the settings, in a file, or in Amazon's variables. Roles are in role-credentials.ts. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { readSettingFile } from './setting-file.js';
import { type Environment, invalidSetting, type S3Settings } from './target.js';

export interface BucketCredentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
}

/** Returns the current credentials. */
export type CredentialSource = () => Promise<BucketCredentials>;

export function checkedCredentials(source: string, id: unknown, secret: unknown, token: unknown): BucketCredentials {
  const word = (what: string, value: unknown): string => {
    if (value === undefined || value === '') throw invalidSetting(`the ${what} for S3 is missing from ${source}`);
    // A header that cannot be sent would be quoted by the error of Node.js.
    if (typeof value !== 'string' || !/^[!-~]+$/.test(value))
      throw invalidSetting(`the ${what} in ${source} must be ASCII without spaces`);
    return value;
  };
  const pair = { accessKeyId: word('access key id', id), secretAccessKey: word('secret access key', secret) };
  return token ? { ...pair, sessionToken: word('session token', token) } : pair;
}

function jsonPairs(text: string, source: string): [string, unknown][] {
  try {
    const parsed = JSON.parse(text) as { Credentials?: object };
    return Object.entries(parsed.Credentials ?? parsed);
  } catch {
    throw invalidSetting(`${source} is not valid JSON`);
  }
}

/** Takes the lines outside any section, and those of the profile. Unless the profile is required, a file's only section serves for it. */
function linePairs(text: string, source: string, profile: string, isRequired: boolean): [string, unknown][] {
  const [outside = '', ...rest] = text.split(/^[ \t]*\[(?:profile )?([^\]\n]*)\]/m);
  const named = rest.findIndex((piece, place) => place % 2 === 0 && piece.trim() === profile);
  if (isRequired && named === -1 && rest.length > 0)
    throw invalidSetting(`AWS_PROFILE names a profile that ${source} lacks; profiles in ~/.aws/config are not read`);
  const at = rest.length === 2 ? 0 : named;
  const lines = `${outside}\n${at === -1 ? '' : rest[at + 1]}`;
  const pairs = lines.matchAll(/^[ \t]*(?:export )?(\w+)[ \t]*=[ \t]*["']?([^\s"']*)/gm);
  return [...pairs].map(([, name = '', value]) => [name, value]);
}

/** Reads Amazon's credentials file, lines such as `AWS_ACCESS_KEY_ID=...`, or the JSON that Amazon's tools print. */
export function parseCredentials(text: string, source: string, profile: string, isRequired = false): BucketCredentials {
  const pairs = text.trimStart().startsWith('{')
    ? jsonPairs(text, source)
    : linePairs(text, source, profile, isRequired);
  const fields = new Map(pairs.map(([name, value]) => [name.toLowerCase().replaceAll(/^aws|_/g, ''), value]));
  const token = fields.get('sessiontoken') ?? fields.get('token');
  return checkedCredentials(source, fields.get('accesskeyid'), fields.get('secretaccesskey'), token);
}

/** `isOwn` marks the file of Quorate's own setting. An AWS_PROFILE that was set for other programs must not make that file unusable. */
function fromFile(file: string, env: Environment, isOwn = false): CredentialSource {
  const profile = env['AWS_PROFILE'] || 'default';
  const isRequired = !isOwn && Boolean(env['AWS_PROFILE']);
  return async () => parseCredentials(await readSettingFile('credentials file', file), file, profile, isRequired);
}

const KEY_VARIABLE = /^AWS_(?:ACCESS_KEY_ID|SECRET_ACCESS_KEY|SESSION_TOKEN)$/;
const SOURCE_VARIABLE =
  /^AWS_(?:ACCESS_KEY_ID|PROFILE|SHARED_CREDENTIALS_FILE|WEB_IDENTITY_TOKEN_FILE|CONTAINER_CREDENTIALS_FULL_URI)$/;

/** Fills the environment's gaps from an env file. If the environment names credentials, the file's are left out: a key would outrank a role. */
export function withFileVariables(env: Environment, variables: Environment = {}): Environment {
  const hasSource = Object.keys(env).some((name) => SOURCE_VARIABLE.test(name) && env[name]);
  const isOutranked = (name: string): boolean =>
    Boolean(env[name]) ||
    (hasSource && (KEY_VARIABLE.test(name) || (SOURCE_VARIABLE.test(name) && name !== 'AWS_PROFILE')));
  return { ...env, ...Object.fromEntries(Object.entries(variables).filter(([name]) => !isOutranked(name))) };
}

/** Returns the file of Amazon's tools, which is the last resort. */
export function defaultCredentials(env: Environment): CredentialSource {
  const home = env['HOME'] || env['USERPROFILE'];
  const file = home && join(home, '.aws', 'credentials');
  if (file && existsSync(file)) return fromFile(file, env);
  const places =
    'give an access key id with its secret, or a credentials file, or set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or the variables of a role';
  throw invalidSetting(`S3 needs credentials: ${places}`);
}

/** Returns undefined if nothing names a key or a file. A file is read for every request, so that a change takes effect at once. */
export function credentialSource(s3: S3Settings, env: Environment): CredentialSource | undefined {
  const hasKey = (s3.accessKeyId ?? s3.secretAccessKey ?? s3.sessionToken) !== undefined;
  if (hasKey && s3.credentialsFile !== undefined)
    throw invalidSetting('give S3 either an access key or a credentials file, not both');
  const hasVariables = Boolean(env['AWS_ACCESS_KEY_ID'] || env['AWS_SECRET_ACCESS_KEY']);
  const file = s3.credentialsFile ?? (hasKey || hasVariables ? undefined : env['AWS_SHARED_CREDENTIALS_FILE']);
  if (file) return fromFile(file, env, s3.credentialsFile !== undefined);
  if (!hasKey && !hasVariables) return undefined;
  const credentials = hasKey
    ? checkedCredentials('the backup settings', s3.accessKeyId, s3.secretAccessKey, s3.sessionToken)
    : checkedCredentials(
        'the AWS_ variables',
        env['AWS_ACCESS_KEY_ID'],
        env['AWS_SECRET_ACCESS_KEY'],
        env['AWS_SESSION_TOKEN'],
      );
  return () => Promise.resolve(credentials);
}
