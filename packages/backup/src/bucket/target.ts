/** Parses and checks the settings that name a bucket. This module loads nothing heavy, and contacts nobody. */
import { fileURLToPath } from 'node:url';
import { ArchiveError } from '../common/errors.js';

export interface S3Settings {
  /** URL of a service other than Amazon's. */
  readonly endpoint?: string | undefined;
  readonly region?: string | undefined;
  /**
   * Whether the bucket's name goes in the URL's host or path. The default is `host` for Amazon, and `path` for any
   * other endpoint.
   */
  readonly addressing?: 'path' | 'host' | undefined;
  readonly accessKeyId?: string | undefined;
  readonly secretAccessKey?: string | undefined;
  readonly sessionToken?: string | undefined;
  readonly credentialsFile?: string | undefined;
  /** Whether Amazon's SDK finds the credentials. */
  readonly awsSdk?: boolean | undefined;
  /** File with the certificate authorities of the endpoint, in place of the system's. */
  readonly caFile?: string | undefined;
  /** Amazon's variables from an env file. */
  readonly variables?: Environment | undefined;
}

export interface BackupTarget {
  /** `s3://bucket/prefix` or `file:///directory`. */
  readonly url: string;
  /** Path of the key file, or `none`. */
  readonly keyFile?: string | undefined;
  /** The content of a key file, in place of `keyFile`. */
  readonly key?: string | undefined;
  readonly s3?: S3Settings | undefined;
}

export type Environment = Readonly<Record<string, string | undefined>>;

export interface S3Location {
  readonly kind: 's3';
  readonly url: string;
  /** The bucket's address in HTTP, without a slash at the end. */
  readonly base: string;
  /** Empty, or ends with a slash. */
  readonly prefix: string;
  readonly region: string;
}

export type Location = S3Location | { readonly kind: 'directory'; readonly url: string; readonly path: string };

/** S3 allows names of 1,024 bytes, and the longest name below the prefix has about 70. */
const PREFIX_BYTES_MAX = 900;
const DEFAULT_REGION = 'us-east-1';
const URL_FORMS = 's3://bucket/prefix or file:///directory';

/** `problem` must not quote a URL, because a mistaken one may contain a password. */
export function invalidSetting(problem: string): ArchiveError {
  return new ArchiveError('invalid-setting', problem);
}

function endpointOf(text: string): URL {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (
    url === undefined ||
    !/^https?:$/.test(url.protocol) ||
    url.username + url.password + url.search + url.hash !== ''
  ) {
    throw invalidSetting(
      'the S3 endpoint must be a URL such as https://s3.example.org, without a user name or query string',
    );
  }
  return url;
}

function s3Location(url: string, s3: S3Settings, env: Environment): S3Location {
  const [bucket = '', ...segments] = url.slice('s3://'.length).replace(/\/+$/, '').split('/');
  if (!/^[a-z0-9][\w.-]*$/i.test(bucket)) {
    throw invalidSetting("the bucket name in the backup URL must contain only letters, digits, '.', '-' and '_'");
  }

  const prefix = segments.map((segment) => `${segment}/`).join('');
  if (segments.some((segment) => /^\.{0,2}$/.test(segment)) || Buffer.byteLength(prefix) > PREFIX_BYTES_MAX) {
    throw invalidSetting(
      `the prefix in the backup URL must be at most ${PREFIX_BYTES_MAX} bytes long, with no empty, '.' or '..' segments`,
    );
  }

  const given = s3.endpoint ?? (env['AWS_ENDPOINT_URL_S3'] || env['AWS_ENDPOINT_URL'] || undefined);
  const region = s3.region ?? (env['AWS_REGION'] || env['AWS_DEFAULT_REGION'] || DEFAULT_REGION);
  if (!/^[\w-]+$/.test(region)) throw invalidSetting('the S3 region must be a name such as eu-central-1');
  const endpoint = endpointOf(given ?? `https://s3.${region}.amazonaws.com${region.startsWith('cn-') ? '.cn' : ''}`);

  // Amazon's certificate does not cover a bucket's name with dots.
  const addressing = s3.addressing ?? (given === undefined && /^[a-z0-9-]+$/.test(bucket) ? 'host' : 'path');
  const path = endpoint.pathname.replace(/\/+$/, '');
  const base =
    addressing === 'host'
      ? `${endpoint.protocol}//${bucket}.${endpoint.host}${path}`
      : `${endpoint.origin}${path}/${bucket}`;
  if (!URL.canParse(base)) throw invalidSetting("an S3 endpoint with an IP address requires 'path' addressing");
  return { kind: 's3', url, base, prefix, region };
}

function directoryOf(url: string): string {
  try {
    const path = fileURLToPath(url);
    if (!path.includes('\0')) return path;
  } catch {
    // The error below names what is allowed.
  }
  throw invalidSetting(
    "the backup URL is not a valid directory path on this system; encode any '%' in the path as %25",
  );
}

/**
 * Throws an `invalid-setting` unless the settings name a bucket. Amazon's variables in `env` fill in the endpoint and
 * the region.
 */
export function checkBackupTarget(target: BackupTarget, env: Environment = process.env): Location {
  const { url, keyFile, key, s3 = {} } = target;
  if (!/^(?:s3:\/\/|file:\/\/\/)[^\p{Cc}\p{Cs}?#]+$/u.test(url)) {
    throw invalidSetting(`the backup URL must be ${URL_FORMS}, without '?' or '#'`);
  }
  if (url.startsWith('file:')) return { kind: 'directory', url, path: directoryOf(url) };
  if ((keyFile ?? key) === undefined) {
    throw invalidSetting("an S3 backup requires a key file, or 'none' for no encryption");
  }
  return s3Location(url, s3, env);
}
