/**
 * Sets up TLS in the same way for Quorate and etcd. Clients and members use TLS, and members check each other's
 * certificates.
 */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { makeCertificate } from '@quorate/io/tls';

/** Writes certificates into the directory, and returns etcd's flags for them. */
export function tlsFlags(folder: string): Readonly<Record<string, string>> {
  const ca = makeCertificate({ commonName: 'bench', use: 'ca', days: 30 });
  const { cert, key } = makeCertificate({ commonName: 'member', use: 'server', days: 30, hosts: ['127.0.0.1'] }, ca);
  const [caFile, certFile, keyFile] = Object.entries({ 'ca.crt': ca.cert, 'member.crt': cert, 'member.key': key }).map(
    ([name, content]) => {
      const file = path.join(folder, name);
      writeFileSync(file, content);
      return file;
    },
  ) as [string, string, string];

  return {
    'cert-file': certFile,
    'key-file': keyFile,
    'peer-cert-file': certFile,
    'peer-key-file': keyFile,
    'peer-trusted-ca-file': caFile,
    'peer-client-cert-auth': 'true',
  };
}
