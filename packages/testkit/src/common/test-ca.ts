/** Certificates in a temporary directory, for tests. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { type CertificateRequest, type KeyPair, makeCertificate } from '@quorate/io/tls';

export interface IssuedFiles extends KeyPair {
  readonly certFile: string;
  readonly keyFile: string;
}

/** A test CA that saves issued certificates in its directory. */
export class TestCa {
  readonly dir: string;
  readonly pair: KeyPair;
  readonly caFile: string;

  /** Creates a root, or with `issuer` an intermediate CA. */
  constructor(t: { after(cleanUp: () => void): void }, commonName = 'test CA', issuer?: TestCa) {
    this.dir = mkdtempSync(path.join(tmpdir(), 'quorate-tls-'));
    t.after(() => rmSync(this.dir, { recursive: true, force: true }));
    this.pair = makeCertificate({ commonName, use: 'ca', days: 30 }, issuer?.pair);
    this.caFile = this.write('ca.crt', this.pair.cert);
  }

  issue(
    commonName: string,
    use: CertificateRequest['use'],
    hosts: readonly string[] = ['localhost', '127.0.0.1', '::1'],
    days: number = 30,
  ): IssuedFiles {
    const pair = makeCertificate({ commonName, use, days, hosts: use === 'server' ? hosts : [] }, this.pair);
    const file = commonName.replaceAll(/\W/g, '-');
    return { ...pair, certFile: this.write(`${file}.crt`, pair.cert), keyFile: this.write(`${file}.key`, pair.key) };
  }

  /** Creates a revocation list with OpenSSL, as an operator would. */
  revoke(...revoked: readonly Pick<IssuedFiles, 'certFile'>[]): string {
    const dir = mkdtempSync(path.join(this.dir, 'list-'));
    const file = (name: string, content: string): string => {
      writeFileSync(path.join(dir, name), content);
      return path.join(dir, name);
    };

    const key = file('ca.key', this.pair.key);
    const database = file('index', '');
    const settings = `database=${database}\ndefault_md=sha256\ndefault_crl_days=1\n`;
    const config = file('config', `[ca]\ndefault_ca=own\n[own]\n${settings}`);

    const openssl = (...args: readonly string[]): string =>
      execFileSync('openssl', ['ca', '-config', config, '-cert', this.caFile, '-keyfile', key, ...args], {
        encoding: 'utf8',
        stdio: ['ignore', 'pipe', 'ignore'],
      });
    for (const { certFile } of revoked) openssl('-revoke', certFile);
    return openssl('-gencrl');
  }

  write(name: string, content: string): string {
    const file = path.join(this.dir, name);
    writeFileSync(file, content);
    return file;
  }
}
