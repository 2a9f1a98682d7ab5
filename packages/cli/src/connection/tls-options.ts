/**
 * TLS options for commands that connect to a cluster, named as in etcdctl. Certificate paths come from flags,
 * environment variables or a directory created by `quorate certificates`.
 */

import { existsSync, readFileSync } from 'node:fs';
import path from 'node:path';
import type * as nodeTls from 'node:tls';
import type { TlsOptions } from '@quorate/client';
import { unreadableFileError } from '@quorate/common/unreadable';
import { readRevocations, revocationIdOf } from '@quorate/io/revocations';
import { checkKeyPair, describeWrongPurpose, parseTrustAnchors, type TlsFile } from '@quorate/runtime/tls-files';
import { TLS_DIR_FILES } from '@quorate/server/config';
import type { CallSecurity } from '@quorate/server/tls/call-security';
import { type Command, Option } from 'commander';
import { CliFailure, type CliIo, EXIT } from '../common/io.js';

export interface TlsFlags {
  readonly tlsDir?: string;
  readonly cacert?: string;
  readonly cert?: string;
  readonly key?: string;
  readonly insecureSkipTlsVerify?: boolean;
}

/** TLS options, or undefined for plaintext. */
export type CommandTls = TlsOptions | undefined;

export function addTlsOptions(command: Command): Command {
  return command
    .addOption(
      new Option('--tls-dir <dir>', 'certificate directory created by `quorate certificates` [QUORATE_TLS_DIR]'),
    )
    .addOption(new Option('--cacert <file>', 'CA certificate used to verify members, in PEM format [QUORATE_CACERT]'))
    .addOption(new Option('--cert <file>', 'client certificate, in PEM format [QUORATE_CERT]'))
    .addOption(new Option('--key <file>', 'private key for the client certificate [QUORATE_KEY]'))
    .addOption(new Option('--insecure-skip-tls-verify', 'skip verification of member certificates'));
}

/**
 * Determines a command's TLS options. `endpoints` must still include their schemes, because `https://` enables TLS. If
 * certificate files are configured, endpoints without a scheme also use TLS.
 */
export function commandTls(flags: TlsFlags, io: Pick<CliIo, 'env' | 'err'>, endpoints: readonly string[]): CommandTls {
  const variable = (name: string): string | undefined => io.env[name] || undefined;
  const dir = flags.tlsDir ?? variable('QUORATE_TLS_DIR');
  const inFolder = (file: string): string | undefined => {
    const full = dir === undefined ? undefined : path.join(dir, file);
    return full !== undefined && existsSync(full) ? full : undefined;
  };

  const given = endpoints.join(',');
  const ca = flags.cacert ?? variable('QUORATE_CACERT') ?? inFolder(TLS_DIR_FILES.ca);
  const cert = flags.cert ?? variable('QUORATE_CERT') ?? inFolder(TLS_DIR_FILES.certificate(TLS_DIR_FILES.client));
  const key = flags.key ?? variable('QUORATE_KEY') ?? inFolder(TLS_DIR_FILES.key(TLS_DIR_FILES.client));
  const isInsecure = flags.insecureSkipTlsVerify === true;
  const hasFiles = ca !== undefined || cert !== undefined || isInsecure;

  // A mistaken directory must not send a password in plain text.
  if (dir !== undefined && !hasFiles && (flags.tlsDir !== undefined || !given.includes('://'))) {
    const setting = flags.tlsDir === undefined ? 'QUORATE_TLS_DIR' : '--tls-dir';
    throw new CliFailure(EXIT.usage, `${setting}: ${TLS_DIR_FILES.ca} not found in ${dir}`);
  }
  if (!given.includes('https://') && (!hasFiles || given.includes('http://'))) return undefined;
  if ((cert === undefined) !== (key === undefined)) {
    throw new CliFailure(EXIT.usage, '--cert and --key must be used together');
  }

  const list = inFolder(TLS_DIR_FILES.revoked);
  try {
    return {
      ...(ca !== undefined && { ca: parseTrustAnchors(read(ca)) }),
      ...(cert !== undefined && key !== undefined && checkedKeyPair(read(cert), read(key), io)),
      ...(list !== undefined && { checkServerIdentity: identityCheckWithCrl(read(list)) }),
      ...(isInsecure && { rejectUnauthorized: false }),
    };
  } catch (cause) {
    throw new CliFailure(EXIT.usage, (cause as Error).message, { cause });
  }
}

interface LoadedTlsFile extends TlsFile {
  readonly content: Buffer;
}

function read(name: string): LoadedTlsFile {
  try {
    return { name, content: readFileSync(name) };
  } catch (cause) {
    throw unreadableFileError(name, cause);
  }
}

function checkedKeyPair(
  cert: LoadedTlsFile,
  key: LoadedTlsFile,
  io: Pick<CliIo, 'err'>,
): Pick<TlsOptions, 'cert' | 'key'> {
  // A certificate that is unusable for client authentication is only a warning, because a server may not ask for any.
  const warning = describeWrongPurpose(cert.name, checkKeyPair(cert, key)[0], 'clientAuth');
  if (warning !== undefined) io.err(`warning: ${warning}\n`);
  return { cert: cert.content, key: key.content };
}

/**
 * Adds the directory's revocation list to the usual check of a server, so that a revoked member gets no password or
 * value.
 */
function identityCheckWithCrl({ name, content }: LoadedTlsFile): typeof nodeTls.checkServerIdentity {
  const { checkServerIdentity } = process.getBuiltinModule('node:tls');
  try {
    const { revoked } = readRevocations(content);
    return (host, certificate) =>
      revoked.has(revocationIdOf(certificate.raw))
        ? new Error('its certificate is revoked')
        : checkServerIdentity(host, certificate);
  } catch (cause) {
    throw new Error(`${name} cannot be used: ${(cause as Error).message}`, { cause });
  }
}

/** Returns the TLS settings for HTTP calls. Loads the TLS code only when it is needed. */
export async function callSecurity(tls: CommandTls): Promise<CallSecurity | undefined> {
  if (tls === undefined) return undefined;
  const { secureCalls } = await import('@quorate/server/tls/call-security');
  return secureCalls(() => ({ ...tls, allowPartialTrustChain: true }));
}
