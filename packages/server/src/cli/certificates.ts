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
import { CA_NAME, type Issued, issuedIn } from './issued-certificates.js';

export interface CertificatesOptions {
  readonly dir: string;
  /** Names of the members. */
  readonly members: readonly string[];
  /** Extra host names and addresses for the certificates, in addition to those of this machine. */
  readonly hosts: readonly string[];
  /** User names to issue client certificates for. */
  readonly clients: readonly string[];
  /** Validity period in days. By default, a renewed certificate keeps its previous period, and a new one is valid for a year. */
  readonly days?: number;
  readonly json: boolean;
}

const DEFAULT_MEMBERS: readonly string[] = ['node1', 'node2', 'node3'];
const DAYS = 365;
const CA_DAYS = 3650;
/** User name in the CLI's default client certificate. */
const ROOT = 'root';
const OWN_HOSTS: readonly string[] = ['localhost', '127.0.0.1', '::1'];
const NAME = /^[^./\\\s][^/\\\s]{0,127}$/u;

/** Reserved names that would collide with the certificate files of the CAs, the root user or the peer port. */
const RESERVED = /^(?:ca|members-ca|client|.*\.member)$/iu;

type Names = Pick<CertificatesOptions, 'members' | 'clients'>;

/** A certificate that the current `quorate certificates` run has written. */
interface Written extends Pick<Issued, 'hosts' | 'days'> {
  readonly name: string;
}

export async function certificates(io: CliIo, options: CertificatesOptions): Promise<void> {
  const { dir, json } = options;
  checkNames(options);
  const hosts = [...new Set([...OWN_HOSTS, hostname(), ...options.hosts])];
  if (hostList.parse(hosts.join(',')) === undefined || hosts.includes('*')) {
    throw new CliFailure(EXIT.usage, `--host: ${hostList.allowed} are allowed`);
  }
  try {
    await mkdir(dir, { recursive: true, mode: 0o700 });
    const issued = await issuedIn(dir);
    const names = namesToIssue(options, issued);
    checkKinds(names, issued);
    const written = await issueAll({ ...options, ...names, hosts }, issued);
    io.out(
      json ? `${JSON.stringify({ dir, ...names, ...summaryOf(written, hosts) })}\n` : adviceFor(dir, names, written),
    );
  } catch (error) {
    if (error instanceof CliFailure) throw error;
    throw new CliFailure(EXIT.failed, (error as Error).message, { cause: error });
  }
}

/**
 * Builds the JSON summary. It lists the certificates, their shortest validity period, and their hosts. The hosts include both the
 * requested ones and those kept from earlier certificates.
 */
function summaryOf(written: readonly Written[], given: readonly string[]): object {
  const kept = written.flatMap(({ name, hosts }) => hosts.filter((host) => host !== name));
  const days = Math.min(...written.map((one) => one.days));
  return { hosts: [...new Set([...given, ...kept])], days, certificates: written };
}

function checkNames({ members, clients }: Names): void {
  for (const name of [...members, ...clients]) {
    if (!NAME.test(name)) throw new CliFailure(EXIT.usage, `${JSON.stringify(name)} cannot be the name of a file`);
    if (RESERVED.test(name)) {
      throw new CliFailure(
        EXIT.usage,
        `${name} is reserved: choose any name except ca, members-ca, client and *.member`,
      );
    }
  }
}

/**
 * Chooses the certificates to issue. If the user names no members or clients, chooses all existing certificates for renewal. Naming only
 * clients leaves the member certificates alone, unless hosts are given too.
 */
function namesToIssue({ members, clients, hosts }: CertificatesOptions, issued: ReadonlyMap<string, Issued>): Names {
  if (members.length > 0) return { members, clients };
  const known = (kind: Issued['kind']): string[] =>
    [...issued]
      .filter(([name, one]) => one.kind === kind && one.isRenewable && !RESERVED.test(name))
      .map(([name]) => name);
  if (known('member').length === 0) {
    const hasOthers =
      DEFAULT_MEMBERS.some((name) => issued.has(name)) || [...issued.keys()].some((name) => name.endsWith('.member'));
    if (!hasOthers) return { members: DEFAULT_MEMBERS, clients };
    if (clients.length === 0) {
      throw new CliFailure(
        EXIT.usage,
        `the folder's member certificates are incomplete or not issued by ${CA_NAME}: name the members to replace them`,
      );
    }
  }
  if (clients.length === 0) return { members: known('member'), clients: known('client') };
  return { members: hosts.length > 0 ? known('member') : [], clients };
}

function checkKinds({ members, clients }: Names, issued: ReadonlyMap<string, Issued>): void {
  for (const [kind, names] of [['member', members] as const, ['client', clients] as const]) {
    const kindOf = (name: string): string => issued.get(name)?.kind ?? (members.includes(name) ? 'member' : 'client');
    const taken = names.find((name) => kindOf(name) !== kind);
    if (taken !== undefined) {
      throw new CliFailure(EXIT.usage, `${taken} cannot be a ${kind}: ${taken}.crt is another kind of certificate`);
    }
  }
}

async function issueAll(
  options: CertificatesOptions,
  issued: ReadonlyMap<string, Issued>,
): Promise<readonly Written[]> {
  const { dir, members, clients } = options;
  const { client, certificate, key, memberCertificate, memberKey } = FOLDER_FILES;
  const ca = await authority(dir, CA_NAME, FOLDER_FILES.ca, FOLDER_FILES.caKey);
  const memberCa = await authority(dir, 'Quorate members CA', FOLDER_FILES.memberCa, FOLDER_FILES.memberCaKey);
  const daysOf = (name: string): number => options.days ?? issued.get(name)?.days ?? DAYS;
  const written: Written[] = [];
  for (const name of members) {
    const hosts = [...new Set([name, ...options.hosts, ...(issued.get(name)?.hosts ?? [])])];
    const request: CertificateRequest = { commonName: name, use: 'server', hosts, days: daysOf(name) };
    await store(dir, makeCertificate(request, ca), certificate(name), key(name));
    await store(dir, makeCertificate(request, memberCa), memberCertificate(name), memberKey(name));
    written.push({ name, hosts, days: daysOf(name) });
  }
  const root = issued.get(client);
  const mayReplaceRoot = root === undefined || root.isRenewable || root.issuer === new X509Certificate(ca.cert).subject;
  for (const name of members.length > 0 && mayReplaceRoot ? [client, ...clients] : clients) {
    const request: CertificateRequest = {
      commonName: name === client ? ROOT : name,
      use: 'client',
      days: daysOf(name),
    };
    await store(dir, makeCertificate(request, ca), certificate(name), key(name));
    written.push({ name, hosts: [], days: daysOf(name) });
  }
  return written;
}

/** Loads the folder's CA. Creates a CA only if both files are missing, because a new CA invalidates all existing certificates. */
async function authority(dir: string, commonName: string, certFile: string, keyFile: string): Promise<KeyPair> {
  const [cert, key] = await Promise.all([certFile, keyFile].map((file) => textIn(path.join(dir, file))));
  if (cert !== undefined && key !== undefined) {
    // During CA rotation the file contains both CAs. Pick the certificate that matches the private key.
    const all = cert.match(/-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g) ?? [];
    const own = all.find((one) => new X509Certificate(one).checkPrivateKey(createPrivateKey(key)));
    if (own !== undefined) return { cert: own, key };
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

function adviceFor(dir: string, { members, clients }: Names, written: readonly Written[]): string {
  const names = written.map(({ name }) => name);
  if (!names.includes(FOLDER_FILES.client)) return `made certificates for ${names.join(', ')} in ${dir}\n`;
  const file = (name: string): string => path.join(dir, name);
  const { ca, client, certificate, key } = FOLDER_FILES;
  return `made certificates for ${[...members, ...clients].join(', ')} and a client in ${dir}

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
