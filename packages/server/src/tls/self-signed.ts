/**
 * Creates self-signed certificates for a server. They encrypt connections, but clients cannot use them to verify the
 * server's identity.
 */
import { X509Certificate } from 'node:crypto';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import path from 'node:path';
import type { TlsOptions } from '@quorate/io';
import { makeCertificate } from '@quorate/io/tls';

/**
 * Reuses the self-signed certificate in `folder`, or creates one if it is missing or expired. The files are stored
 * where etcd would store them.
 */
export async function selfSigned(
  folder: string,
  hosts: readonly string[],
  days: number,
): Promise<Pick<TlsOptions, 'certFile' | 'keyFile' | 'verifyServers'>> {
  const [certFile, keyFile] = [path.join(folder, 'cert.pem'), path.join(folder, 'key.pem')];
  if (!(await isValid(certFile))) {
    const { cert, key } = makeCertificate({ commonName: hosts[0] ?? 'quorate', use: 'server', hosts, days });
    await mkdir(folder, { recursive: true, mode: 0o700 });
    await writeFile(keyFile, key, { mode: 0o600 });
    await writeFile(certFile, cert);
  }
  return { certFile, keyFile, verifyServers: false };
}

async function isValid(certFile: string): Promise<boolean> {
  try {
    return Date.parse(new X509Certificate(await readFile(certFile)).validTo) > Date.now();
  } catch {
    return false;
  }
}
