/**
 * `quorate certificates`: makes certificates for the members of a cluster and its clients.
 *
 * The client port and the peer port have separate CAs. A peer certificate grants full access, so clients must never get one.
 */
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { mkdir, readFile, rename, writeFile } from 'node:fs/promises';
import { hostname } from 'node:os';
import path from 'node:path';
import { type CertificateRequest, type KeyPair, makeCertificate } from '@quorate/replica/tls';
import { hostList } from '../config/kinds.js';
import { FOLDER_FILES } from '../tls/plan.js';
import { CliFailure, type CliIo, EXIT } from './io.js';

export interface CertificatesOptions {
  readonly dir: string;
  /** Names of the members. */
  readonly members: readonly string[];
  /** Host names and addresses besides this machine's own. */
  readonly hosts: readonly string[];
  /** Names of users. */
  readonly clients: readonly string[];
  readonly days: number;
  readonly json: boolean;
}

const CA_DAYS = 3650;
/** User name in the CLI's default client certificate. */
const ROOT = 'root';
const OWN_HOSTS: readonly string[] = ['localhost', '127.0.0.1', '::1'];
const NAME = /^[^./\\\s][^/\\\s]{0,127}$/u;

export async function certificates(io: CliIo, options: CertificatesOptions): Promise<void> {
  const { dir, members, clients, days, json } = options;
  const wrong = [...members, ...clients].find((name) => !NAME.test(name));
  if (wrong !== undefined) throw new CliFailure(EXIT.usage, `${JSON.stringify(wrong)} cannot be the name of a file`);
  const foreign = clients.find((name) => members.includes(name) || name === FOLDER_FILES.client);
  if (foreign !== undefined) throw new CliFailure(EXIT.usage, `${foreign} cannot be a client: its files exist already`);
  const hosts = [...new Set([...OWN_HOSTS, hostname(), ...options.hosts])];
  if (hostList.parse(hosts.join(',')) === undefined || hosts.includes('*')) {
    throw new CliFailure(EXIT.usage, `--host: ${hostList.allowed} are allowed`);
  }
  try {
    await mkdir(dir, { recursive: true, mode: 0o700 });
    const ca = await authority(dir, 'Quorate CA', FOLDER_FILES.ca, FOLDER_FILES.caKey);
    const memberCa = await authority(dir, 'Quorate members CA', FOLDER_FILES.memberCa, FOLDER_FILES.memberCaKey);
    const issue = async (issuer: KeyPair, request: CertificateRequest, cert: string, key: string): Promise<void> =>
      store(dir, makeCertificate(request, issuer), cert, key);
    for (const name of members) {
      const request: CertificateRequest = {
        commonName: name,
        use: 'server',
        hosts: [...new Set([name, ...hosts])],
        days,
      };
      await issue(ca, request, FOLDER_FILES.certificate(name), FOLDER_FILES.key(name));
      await issue(memberCa, request, FOLDER_FILES.memberCertificate(name), FOLDER_FILES.memberKey(name));
    }
    for (const [file, commonName] of [
      [FOLDER_FILES.client, ROOT] as const,
      ...clients.map((name) => [name, name] as const),
    ]) {
      await issue(ca, { commonName, use: 'client', days }, FOLDER_FILES.certificate(file), FOLDER_FILES.key(file));
    }
  } catch (error) {
    throw new CliFailure(EXIT.failed, (error as Error).message, { cause: error });
  }
  io.out(json ? `${JSON.stringify({ dir, members, clients, hosts, days })}\n` : adviceFor(options));
}

/** Loads the folder's CA. Creates a CA only if both files are missing, because a new CA invalidates all existing certificates. */
async function authority(dir: string, commonName: string, certFile: string, keyFile: string): Promise<KeyPair> {
  const [cert, key] = await Promise.all([certFile, keyFile].map((file) => textIn(path.join(dir, file))));
  if (cert !== undefined && key !== undefined) {
    if (new X509Certificate(cert).checkPrivateKey(createPrivateKey(key))) return { cert, key };
    throw new Error(`${keyFile} does not belong to ${certFile} in ${dir}`);
  }
  if (cert !== undefined || key !== undefined) {
    const [there, missing] = cert === undefined ? [keyFile, certFile] : [certFile, keyFile];
    throw new Error(`${dir} has ${there} without ${missing}: run this where the CA was made, or name another --dir`);
  }
  const made = makeCertificate({ commonName, use: 'ca', days: CA_DAYS });
  await store(dir, made, certFile, keyFile);
  return made;
}

/** Returns the file's text, or undefined if the file does not exist. */
async function textIn(file: string): Promise<string | undefined> {
  try {
    return await readFile(file, 'utf8');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw error;
  }
}

/** Replaces each file atomically, because running members may reload it at any time. */
async function store(dir: string, { cert, key }: KeyPair, certFile: string, keyFile: string): Promise<void> {
  for (const [name, content] of [[keyFile, key] as const, [certFile, cert] as const]) {
    const file = path.join(dir, name);
    await writeFile(`${file}.new`, content, { mode: name === keyFile ? 0o600 : 0o644 });
    await rename(`${file}.new`, file);
  }
}

function adviceFor({ dir, members }: CertificatesOptions): string {
  const file = (name: string): string => path.join(dir, name);
  const { ca, client, certificate, key } = FOLDER_FILES;
  return `made certificates for ${members.join(', ')} and a client in ${dir}

Members and commands take all of them from one setting:
  export QUORATE_TLS_DIR=${path.resolve(dir)}
  quorate serve ...
  quorate status

The client's certificate is that of the administrator, root. Make one for each program: quorate certificates --client NAME

Other clients:
  etcdctl --endpoints https://... --cacert ${file(ca)} --cert ${file(certificate(client))} --key ${file(key(client))} get a

A member needs ${ca}, ${FOLDER_FILES.memberCa} and the files with its name. Keep ${FOLDER_FILES.caKey} and ${FOLDER_FILES.memberCaKey} off the members' machines.
`;
}
