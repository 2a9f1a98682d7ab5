/**
 * Finds the credentials for S3: in the settings, in a file, or in Amazon's variables. Roles are in role-credentials.ts.
 */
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
  const checkField = (what: string, value: unknown): string => {
    if (value === undefined || value === '') throw invalidSetting(`the ${what} for S3 is missing from ${source}`);
    // Node.js would quote an invalid header in its error, and so leak the secret.
    if (typeof value !== 'string' || !/^[!-~]+$/.test(value)) {
      throw invalidSetting(`the ${what} in ${source} must be ASCII without spaces`);
    }
    return value;
  };
  const pair = {
    accessKeyId: checkField('access key id', id),
    secretAccessKey: checkField('secret access key', secret),
  };
  return token ? { ...pair, sessionToken: checkField('session token', token) } : pair;
}

function jsonPairs(text: string, source: string): [string, unknown][] {
  try {
    const parsed = JSON.parse(text) as { Credentials?: object };
    return Object.entries(parsed.Credentials ?? parsed);
  } catch {
    throw invalidSetting(`${source} is not valid JSON`);
  }
}

/** Receives a warning that requests are signed with other credentials than the operator may expect. */
export type IdentityWarningListener = (reason: string, accessKeyId?: string) => void;

interface IniSection {
  /** Undefined for the lines before the first heading. */
  readonly name: string | undefined;
  readonly pairs: readonly (readonly [string, unknown])[];
}

function parseIniSections(text: string): readonly IniSection[] {
  return text.split(/^(?=[ \t]*\[)/m).map((lines) => ({
    name: /^[ \t]*\[(?:profile )?([^\]\n]*)\]/.exec(lines)?.[1]?.trim(),
    pairs: Array.from(
      lines.matchAll(/^[ \t]*(?:export )?(\w+)[ \t]*=[ \t]*["']?([^\s"']*)/gm),
      ([, name = '', value]) => [name, value] as const,
    ),
  }));
}

/**
 * Takes the lines outside any section, and those of the profile's first section. Amazon's SDK prefers a later section,
 * but existing deployments rely on the first, and the later key may have no access to their bucket.
 */
function profileFields(sections: readonly IniSection[], profile: string): ReadonlyMap<string, unknown> {
  const first = sections.find(({ name }) => name === profile);
  const lines = sections
    .filter((section) => section.name === undefined || section === first)
    .flatMap(({ pairs }) => pairs);
  return new Map(lines.map(([name, value]) => [name.toLowerCase().replaceAll(/^aws|_/g, ''), value]));
}

function parseSections(text: string, source: string): readonly IniSection[] {
  return text.trimStart().startsWith('{')
    ? [{ name: undefined, pairs: jsonPairs(text, source) }]
    : parseIniSections(text);
}

/** Returns the wanted profile if the file has it, and else the file's only profile or its default one. */
function chooseProfile(sections: readonly IniSection[], wanted: string): string {
  const names = [...new Set(sections.flatMap(({ name }) => name ?? []))];
  if (names.includes(wanted)) return wanted;
  return names.length > 1 ? 'default' : (names[0] ?? wanted);
}

/** Reads Amazon's credentials file, lines such as `AWS_ACCESS_KEY_ID=...`, or the JSON that Amazon's tools print. */
export function parseCredentials(text: string, source: string, profile: string): BucketCredentials {
  const sections = parseSections(text, source);
  const fields = profileFields(sections, chooseProfile(sections, profile));
  const token = fields.get('sessiontoken') ?? fields.get('token');
  return checkedCredentials(source, fields.get('accesskeyid'), fields.get('secretaccesskey'), token);
}

/** Expands a leading `~/`, which no shell does in an env file or a systemd unit. */
function expandHome(file: string, env: Environment): string {
  const home = env['HOME'] || env['USERPROFILE'];
  return home && file.startsWith('~/') ? join(home, file.slice(2)) : file;
}

/** Amazon's config file is optional, and serves only for a warning. */
function readConfig(env: Environment): Promise<readonly IniSection[]> {
  return readSettingFile('config file', expandHome(env['AWS_CONFIG_FILE'] || '~/.aws/config', env)).then(
    parseIniSections,
    () => [],
  );
}

/**
 * `isOwn` is true if Quorate's own setting names the file. An AWS_PROFILE meant for other programs must not make that
 * file unusable.
 */
function fromFile(
  given: string,
  env: Environment,
  warnIdentity: IdentityWarningListener | undefined,
  isOwn = false,
): CredentialSource {
  const file = expandHome(given, env);
  const wanted = env['AWS_PROFILE'] || 'default';
  let last: { readonly text: string; readonly credentials: BucketCredentials } | undefined;

  return async () => {
    const text = await readSettingFile('credentials file', file);
    if (text === last?.text) return last.credentials;

    const sections = parseSections(text, file);
    const profile = chooseProfile(sections, wanted);
    const isReplaced = profile !== wanted && !isOwn;
    if (isReplaced && env['AWS_PROFILE']) {
      throw invalidSetting(
        `the profile named by AWS_PROFILE is not in ${file}; profiles in ~/.aws/config are not read`,
      );
    }

    const credentials = parseCredentials(text, file, profile);
    last = { text, credentials };

    const warnAboutProfile = (problem: string): void =>
      warnIdentity?.(`the profile [${profile}] of ${file} ${problem}`, credentials.accessKeyId);
    if (isReplaced) {
      warnAboutProfile(
        'is used because it is the only profile, although the AWS tools would not use it; set AWS_PROFILE to select it',
      );
    }
    if (sections.filter(({ name }) => name === profile).length > 1) {
      warnAboutProfile(
        'is defined more than once: Quorate uses the first section and the AWS SDK the last; keep only one',
      );
    }
    if (
      [sections, isOwn ? [] : await readConfig(env)].some((content) => profileFields(content, profile).get('rolearn'))
    ) {
      warnAboutProfile(
        "has a role_arn, but Quorate does not assume that role; use a profile without one, or set the role's environment variables",
      );
    }

    return credentials;
  };
}

const KEY_VARIABLE = /^AWS_(?:ACCESS_KEY_ID|SECRET_ACCESS_KEY|SESSION_TOKEN)$/;
const SOURCE_VARIABLE =
  /^AWS_(?:ACCESS_KEY_ID|SHARED_CREDENTIALS_FILE|WEB_IDENTITY_TOKEN_FILE|CONTAINER_CREDENTIALS_FULL_URI)$/;

function hasCredentialSource(env: Environment): boolean {
  return Object.keys(env).some((name) => SOURCE_VARIABLE.test(name) && env[name]);
}

/**
 * Adds an env file's variables. If the environment names credentials, the file's are left out, since its access key
 * would override a role.
 */
export function withFileVariables(
  env: Environment,
  variables: Environment = {},
  warnIdentity?: IdentityWarningListener,
): Environment {
  const profile = env['AWS_PROFILE'];
  // AWS_PROFILE wins, with a warning: it may be meant for other programs, but may also be the only identity with access
  // to the bucket.
  if (profile && !hasCredentialSource(env) && hasCredentialSource(variables)) {
    warnIdentity?.(
      `the profile [${profile}] takes precedence over the env file's AWS_ credentials; to use those, unset AWS_PROFILE`,
    );
  }

  const hasSource = Boolean(profile) || hasCredentialSource(env);
  const isOverridden = (name: string): boolean =>
    Boolean(env[name]) || (hasSource && (KEY_VARIABLE.test(name) || SOURCE_VARIABLE.test(name)));
  return { ...env, ...Object.fromEntries(Object.entries(variables).filter(([name]) => !isOverridden(name))) };
}

/** Reads ~/.aws/credentials, the last source to try. */
export function defaultCredentials(env: Environment, warnIdentity?: IdentityWarningListener): CredentialSource {
  const file = expandHome('~/.aws/credentials', env);
  if (existsSync(file)) return fromFile(file, env, warnIdentity);
  const advice =
    'specify an access key id and secret or a credentials file, or set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, ' +
    "a role's environment variables, or QUORATE_BACKUP_S3_AWS_SDK=true";
  throw invalidSetting(`S3 needs credentials: ${advice}`);
}

/**
 * Returns undefined if nothing names a key or a file. A file is read for every request, so that a change takes effect
 * at once.
 */
export function credentialSource(
  s3: S3Settings,
  env: Environment,
  warnIdentity?: IdentityWarningListener,
): CredentialSource | undefined {
  const hasKey = (s3.accessKeyId ?? s3.secretAccessKey ?? s3.sessionToken) !== undefined;
  if (hasKey && s3.credentialsFile !== undefined) {
    throw invalidSetting('specify either an S3 access key or a credentials file, not both');
  }

  const hasVariables = Boolean(env['AWS_ACCESS_KEY_ID'] || env['AWS_SECRET_ACCESS_KEY']);
  const file = s3.credentialsFile ?? (hasKey || hasVariables ? undefined : env['AWS_SHARED_CREDENTIALS_FILE']);
  if (file) return fromFile(file, env, warnIdentity, s3.credentialsFile !== undefined);
  if (!hasKey && !hasVariables) return undefined;

  const credentials = hasKey
    ? checkedCredentials('the backup settings', s3.accessKeyId, s3.secretAccessKey, s3.sessionToken)
    : checkedCredentials(
        'the AWS_ variables',
        env['AWS_ACCESS_KEY_ID'],
        env['AWS_SECRET_ACCESS_KEY'],
        env['AWS_SESSION_TOKEN'],
      );
  if (!hasKey && env['AWS_PROFILE']) {
    warnIdentity?.('AWS_ACCESS_KEY_ID takes precedence over AWS_PROFILE; set only one', credentials.accessKeyId);
  }
  return () => Promise.resolve(credentials);
}
