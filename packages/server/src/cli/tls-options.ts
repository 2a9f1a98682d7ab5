/**
 * TLS options for commands that connect to a cluster, named as in etcdctl. Certificate paths come from flags, environment variables or a
 * folder created by `quorate certificates`.
 */
import { existsSync, readFileSync } from 'node:fs';
import path from 'node:path';
import type { TlsOptions } from '@quorate/client';
import { type Command, Option } from 'commander';
import { meaningOf } from '../config/readings.js';
import type { CallSecurity } from '../tls/call-security.js';
import { FOLDER_FILES } from '../tls/plan.js';
import { CliFailure, type CliIo, EXIT } from './io.js';

export interface TlsFlags {
  readonly cacert?: string;
  readonly cert?: string;
  readonly key?: string;
  readonly insecureSkipTlsVerify?: boolean;
}

/** TLS options, or undefined for plaintext. */
export type CommandTls = TlsOptions | undefined;

export function addTlsOptions(command: Command): Command {
  return command
    .addOption(new Option('--cacert <file>', 'CA of the cluster, in PEM [QUORATE_CACERT]'))
    .addOption(new Option('--cert <file>', 'certificate to show, in PEM [QUORATE_CERT]'))
    .addOption(new Option('--key <file>', 'its private key [QUORATE_KEY]'))
    .addOption(new Option('--insecure-skip-tls-verify', "accept any certificate of the cluster's members"));
}

/**
 * Determines a command's TLS options. `endpoints` must still include their schemes, because `https://` enables TLS. If certificate files
 * are configured, endpoints without a scheme also use TLS.
 */
export function commandTls(flags: TlsFlags, { env }: Pick<CliIo, 'env'>, endpoints: readonly string[]): CommandTls {
  const variable = (name: string): string | undefined => meaningOf(env[name] ?? '') || undefined;
  const dir = variable('QUORATE_TLS_DIR');
  const inFolder = (file: string): string | undefined => {
    const full = dir === undefined ? undefined : path.join(dir, file);
    return full !== undefined && existsSync(full) ? full : undefined;
  };
  const given = endpoints.join(',');
  const ca = flags.cacert ?? variable('QUORATE_CACERT') ?? inFolder(FOLDER_FILES.ca);
  const cert = flags.cert ?? variable('QUORATE_CERT') ?? inFolder(FOLDER_FILES.certificate(FOLDER_FILES.client));
  const key = flags.key ?? variable('QUORATE_KEY') ?? inFolder(FOLDER_FILES.key(FOLDER_FILES.client));
  const isInsecure = flags.insecureSkipTlsVerify === true;
  const hasFiles = ca !== undefined || cert !== undefined || isInsecure;
  if (!given.includes('https://') && (!hasFiles || given.includes('http://'))) return undefined;
  if ((cert === undefined) !== (key === undefined))
    throw new CliFailure(EXIT.usage, '--cert and --key need each other');
  return {
    ...(ca !== undefined && { ca: read(ca) }),
    ...(cert !== undefined && key !== undefined && { cert: read(cert), key: read(key) }),
    ...(isInsecure && { rejectUnauthorized: false }),
  };
}

function read(file: string): Buffer {
  try {
    return readFileSync(file);
  } catch (cause) {
    throw new CliFailure(EXIT.usage, `${file} cannot be read: ${(cause as Error).message}`, { cause });
  }
}

/** Returns the TLS settings for HTTP calls. Loads the TLS code only when it is needed. */
export async function callSecurity(tls: CommandTls): Promise<CallSecurity | undefined> {
  if (tls === undefined) return undefined;
  const { secureCalls } = await import('../tls/call-security.js');
  return secureCalls(() => tls);
}

/** Builds client options from host:port endpoints, adding `https://` if TLS is enabled. */
export function clientOptions(
  endpoints: readonly string[],
  tls: CommandTls,
): { readonly endpoints: readonly string[]; readonly tls?: TlsOptions } {
  return tls === undefined ? { endpoints } : { endpoints: endpoints.map((endpoint) => `https://${endpoint}`), tls };
}
