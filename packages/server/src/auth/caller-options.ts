/** Parses QUORATE_AUTH_TOKEN, which uses the syntax of etcd's --auth-token, and loads the key files that it names. */

import { readFile } from 'node:fs/promises';
import { messageOf } from '@quorate/common/message-of';
import type { AuthConfig } from '../config/auth-settings.js';
import { parseDurationMs } from '../config/duration.js';
import type { CallerOptions } from './callers.js';
import { Jwt, type JwtOptions } from './jwt.js';

/** etcd's default for `ttl`. */
const JWT_TTL_MS = 5 * 60_000;
const JWT_OPTION_NAMES = ['sign-method', 'pub-key', 'priv-key', 'ttl', 'aud'];

export async function callerOptions(config: Omit<AuthConfig, 'auditLog'>): Promise<CallerOptions> {
  const { authToken, authTokenTtlMs: tokenTtlMs, passwordBytesMin } = config;
  if (authToken === 'simple') return { tokenTtlMs, passwordBytesMin };
  try {
    return { tokenTtlMs, passwordBytesMin, jwt: await jwtOptions(authToken) };
  } catch (cause) {
    const message = `QUORATE_AUTH_TOKEN=${authToken}: ${messageOf(cause)}`;
    throw new Error(message, { cause });
  }
}

async function jwtOptions(text: string): Promise<JwtOptions> {
  const given = new Map(
    text
      .split(',')
      .slice(1)
      .map((part): [string, string] => {
        const at = part.indexOf('=');
        return [part.slice(0, at), part.slice(at + 1)];
      }),
  );
  const unknown = [...given.keys()].find((name) => !JWT_OPTION_NAMES.includes(name));
  if (unknown !== undefined) throw new Error(`unknown option ${unknown}; allowed: ${JWT_OPTION_NAMES.join(', ')}`);

  const method = given.get('sign-method') ?? '';
  const keyOf = async (name: string): Promise<Uint8Array | undefined> => {
    const file = given.get(name);
    if (file === undefined) return undefined;
    const bytes = await readFile(file);
    // A shared secret is the file's exact bytes, as in etcd.
    return /^(?:[RPE]S|EdDSA)/.test(method) ? pemOf(bytes, file) : bytes;
  };

  const ttl = given.get('ttl');
  const ttlMs = ttl === undefined ? JWT_TTL_MS : parseDurationMs(ttl);
  if (ttlMs === undefined || ttlMs <= 0) throw new Error(`invalid ttl=${ttl}: expected a duration such as 10m`);

  const options = {
    method,
    publicKey: await keyOf('pub-key'),
    privateKey: await keyOf('priv-key'),
    ttlMs,
    audience: given.get('aud'),
  };
  // Validate the keys now, so that an error is reported with the setting's name.
  void new Jwt(options);
  return options;
}

function pemOf(bytes: Buffer, file: string): Buffer {
  const text = new TextDecoder().decode(bytes);
  if (!text.includes('-----BEGIN ')) throw new Error(`${file} is not in PEM format: no -----BEGIN line found in UTF-8`);
  if (/BEGIN ENCRYPTED|4,ENCRYPTED/.test(text)) {
    throw new Error(`${file} is encrypted with a passphrase: decrypt it with \`openssl pkey\``);
  }
  return Buffer.from(text);
}
