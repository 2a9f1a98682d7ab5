/**
 * `quorate certificates`: makes certificates for the members of a cluster and its clients.
 *
 * The client port and the peer port have separate CAs. A peer certificate grants full access, so clients must never get
 * one.
 */
import { X509Certificate } from 'node:crypto';
import { mkdir } from 'node:fs/promises';
import { hostname } from 'node:os';
import path from 'node:path';
import { type CertificateRequest, type KeyPair, makeCertificate, serialOf } from '@quorate/io/tls';
import { TLS_DIR_FILES } from '@quorate/server/config';
import { asciiHost } from '@quorate/transport/tcp';
import { CliFailure, type CliIo, EXIT } from '../common/io.js';
import { type AuthorityFiles, CLIENT_CA, ignoresCase, MEMBER_CA, ROOT_USER, readCa, replaceFile } from './folder.js';
import { checkedHost } from './hosts.js';
import { type IssuedCertificate, readIssuedCertificates, subjectOf, unrecordedCertificates } from './issued.js';
import { addToRecord, readRecord } from './record.js';

export interface CertificatesOptions {
  readonly dir: string;
  /** Names of the members. */
  readonly members: readonly string[];
  /** Extra host names and addresses for the certificates, in addition to those of this machine. */
  readonly hosts: readonly string[];
  /** User names to issue client certificates for. */
  readonly clients: readonly string[];
  /**
   * Validity period in days. By default, a renewed certificate keeps its previous period, and a new one is valid for a
   * year.
   */
  readonly days?: number;
  readonly json: boolean;
}

const DEFAULT_MEMBERS: readonly string[] = ['node1', 'node2', 'node3'];
const DEFAULT_VALIDITY_DAYS = 365;
const CA_DAYS = 3650;
const DAY_MS = 86_400_000;
const LOOPBACK_HOSTS: readonly string[] = ['localhost', '127.0.0.1', '::1'];
const VALID_NAME = /^[^./\\\s][^/\\\s]{0,127}$/u;

/** Reserved names that would collide with the certificate files of the CAs, the root user or the peer port. */
const RESERVED_NAME = /^(?:ca|members-ca|client|.*\.member)$/iu;

type Names = Pick<CertificatesOptions, 'members' | 'clients'>;

/** A certificate that the current `quorate certificates` run has written. */
interface WrittenCertificate extends Pick<IssuedCertificate, 'hosts' | 'days'> {
  readonly name: string;
}

export async function certificates(io: CliIo, options: CertificatesOptions): Promise<void> {
  const { dir, json } = options;
  checkNames(options);
  const hosts = [...new Set([...LOOPBACK_HOSTS, ...[hostname(), ...options.hosts].map(checkedHost)])];

  try {
    await mkdir(dir, { recursive: true, mode: 0o700 });
    const record = await readRecord(dir);
    const issued = await readIssuedCertificates(dir, record, crlFilesFromEnv(io));
    const names = namesToIssue(options, issued);
    checkKinds(names, issued);
    await checkCaseCollisions(dir, [...names.members, ...names.clients], issued);

    await addToRecord(dir, unrecordedCertificates(issued, record));
    const written = await issueAll(io, { ...options, ...names, hosts }, issued);
    io.out(
      json
        ? `${JSON.stringify({ dir, ...names, ...summaryOf(written, hosts) })}\n`
        : nextStepsText(dir, names, written),
    );
  } catch (error) {
    if (error instanceof CliFailure) throw error;
    throw new CliFailure(EXIT.failed, (error as Error).message, { cause: error });
  }
}

/**
 * Builds the JSON summary. It lists the certificates, their shortest validity period, and their hosts. The hosts
 * include both the requested ones and those kept from earlier certificates.
 */
function summaryOf(written: readonly WrittenCertificate[], given: readonly string[]): object {
  const kept = written.flatMap(({ name, hosts }) => hosts.filter((host) => host !== asciiHost(name)));
  const days = Math.min(...written.map((one) => one.days));
  return { hosts: [...new Set([...given, ...kept])], days, certificates: written };
}

/** Returns the revocation lists that the environment names for members. */
function crlFilesFromEnv({ env }: CliIo): readonly string[] {
  const files = ['QUORATE_TLS_CRL_FILE', 'QUORATE_PEER_TLS_CRL_FILE'].map((name) => env[name] ?? '');
  return files.flatMap((file) => (file ? path.resolve(file) : []));
}

function checkNames({ members, clients }: Names): void {
  for (const name of [...members, ...clients]) {
    if (!VALID_NAME.test(name)) {
      throw new CliFailure(EXIT.usage, `${JSON.stringify(name)} cannot be used as a file name`);
    }
    if (RESERVED_NAME.test(name)) {
      throw new CliFailure(
        EXIT.usage,
        `${name} is reserved: the names "ca", "members-ca", "client" and "*.member" cannot be used`,
      );
    }
  }
}

/**
 * Chooses the certificates to issue. If the user names no members or clients, renews all that are not revoked. Naming
 * only clients leaves the member certificates alone, unless hosts are given too.
 */
function namesToIssue(
  { members, clients, hosts }: CertificatesOptions,
  issued: ReadonlyMap<string, IssuedCertificate>,
): Names {
  if (members.length > 0) return { members, clients };

  const known = (kind: IssuedCertificate['kind']): string[] =>
    [...issued]
      .filter(([name, one]) => one.kind === kind && one.isRenewable && !RESERVED_NAME.test(name))
      .filter(([name, one]) => !one.isRevoked && issued.get(`${name}.member`)?.isRevoked !== true)
      .map(([name]) => name);

  if (known('member').length === 0) {
    const hasOthers =
      DEFAULT_MEMBERS.some((name) => issued.has(name)) || [...issued.keys()].some((name) => name.endsWith('.member'));
    if (!hasOthers) return { members: DEFAULT_MEMBERS, clients };
    if (clients.length === 0) {
      throw new CliFailure(
        EXIT.usage,
        "the directory's member certificates are incomplete, revoked or not issued by Quorate's CA. " +
          'To reissue the certificates, pass the member names as arguments',
      );
    }
  }

  if (clients.length === 0) return { members: known('member'), clients: known('client') };
  return { members: hosts.length > 0 ? known('member') : [], clients };
}

function checkKinds({ members, clients }: Names, issued: ReadonlyMap<string, IssuedCertificate>): void {
  for (const [kind, names] of [['member', members] as const, ['client', clients] as const]) {
    const kindOf = (name: string): string => issued.get(name)?.kind ?? (members.includes(name) ? 'member' : 'client');
    const taken = names.find((name) => kindOf(name) !== kind);
    if (taken !== undefined) {
      throw new CliFailure(
        EXIT.usage,
        `${taken} cannot be used as a ${kind} name: ${taken}.crt already exists as a different kind of certificate`,
      );
    }
  }
}

/** Refuses a name whose files would replace those of another name. */
async function checkCaseCollisions(
  dir: string,
  names: readonly string[],
  issued: ReadonlyMap<string, IssuedCertificate>,
): Promise<void> {
  const all = [...issued.keys(), ...names];
  for (const name of names) {
    const twin = all.find((other) => other !== name && other.toLowerCase() === name.toLowerCase());
    if (twin === undefined || !(await ignoresCase(dir))) continue;
    throw new CliFailure(
      EXIT.usage,
      `${name}.crt would replace ${twin}.crt, because file names in ${dir} are case-insensitive: choose another name`,
    );
  }
}

async function issueAll(
  io: CliIo,
  options: CertificatesOptions,
  issued: ReadonlyMap<string, IssuedCertificate>,
): Promise<readonly WrittenCertificate[]> {
  const { dir, members } = options;
  const { client, certificate, key, memberCertificate, memberKey } = TLS_DIR_FILES;
  const daysOf = (name: string): number => options.days ?? issued.get(name)?.days ?? DEFAULT_VALIDITY_DAYS;
  const daysMax = Math.max(...[...members, ...options.clients].map(daysOf));

  const ca = await loadOrCreateCa(io, dir, CLIENT_CA, daysMax);
  const memberCa = await loadOrCreateCa(io, dir, MEMBER_CA, Math.max(0, ...members.map(daysOf)));

  /** Returns the validity in days, which the CA's expiry may have cut short. */
  const issue = async (request: CertificateRequest, by: KeyPair, file: string, keyFile: string): Promise<number> => {
    const made = makeCertificate(request, by);
    // Record the certificate first, so that none exists which cannot be revoked.
    await addToRecord(dir, [{ file, serial: serialOf(new X509Certificate(made.cert).raw), days: request.days }]);
    await writeKeyPair(dir, made, file, keyFile);
    return Math.round(daysLeft(made));
  };

  const written: WrittenCertificate[] = [];
  for (const name of members) {
    // Go cannot parse a certificate with a DNS name outside ASCII. A name that has no ASCII form becomes empty.
    const hosts = [...new Set([asciiHost(name), ...options.hosts, ...(issued.get(name)?.hosts ?? [])])].filter(Boolean);
    const request: CertificateRequest = { commonName: name, use: 'server', hosts, days: daysOf(name) };
    const days = await issue(request, ca, certificate(name), key(name));
    await issue(request, memberCa, memberCertificate(name), memberKey(name));
    written.push({ name, hosts, days });
  }

  for (const name of [...(shouldIssueRootUser(options, issued.get(client), ca) ? [client] : []), ...options.clients]) {
    const request: CertificateRequest = {
      commonName: name === client ? ROOT_USER : name,
      use: 'client',
      days: daysOf(name),
    };
    written.push({ name, hosts: [], days: await issue(request, ca, certificate(name), key(name)) });
  }
  return written;
}

/** Whether to write client.crt. It comes with the members' certificates; once revoked, only with `--client root`. */
function shouldIssueRootUser({ members, clients }: Names, root: IssuedCertificate | undefined, ca: KeyPair): boolean {
  if (root?.isRevoked === true) return clients.includes(ROOT_USER);
  return members.length > 0 && (root === undefined || root.isRenewable || root.issuer === subjectOf(ca));
}

/** Loads or creates a CA that is to sign certificates for `days`, and warns if the CA expires sooner. */
async function loadOrCreateCa(io: CliIo, dir: string, files: AuthorityFiles, days: number): Promise<KeyPair> {
  const { commonName, certFile, keyFile } = files;
  const existing = await readCa(dir, files);
  if (existing === undefined) {
    const made = makeCertificate({ commonName, use: 'ca', days: Math.max(CA_DAYS, days) });
    await writeKeyPair(dir, made, certFile, keyFile);
    return made;
  }

  const date = new Date(new X509Certificate(existing.cert).validTo).toISOString();
  const file = path.join(dir, certFile);
  if (days > 0 && daysLeft(existing) <= 0) throw new Error(`${file} expired at ${date}: replace the CA first`);
  if (days > 0 && daysLeft(existing) < days) {
    io.err(
      `warning: ${file} expires at ${date}, so the new certificates will also expire then: replace the CA before that date\n`,
    );
  }
  return existing;
}

function daysLeft({ cert }: KeyPair): number {
  return (Date.parse(new X509Certificate(cert).validTo) - Date.now()) / DAY_MS;
}

async function writeKeyPair(dir: string, { cert, key }: KeyPair, certFile: string, keyFile: string): Promise<void> {
  await replaceFile(dir, keyFile, key);
  await replaceFile(dir, certFile, cert);
}

function nextStepsText(dir: string, { members, clients }: Names, written: readonly WrittenCertificate[]): string {
  const names = written.map(({ name }) => name);
  if (members.length === 0 || !names.includes(TLS_DIR_FILES.client)) {
    return `made certificates for ${names.join(', ')} in ${dir}\n`;
  }

  const file = (name: string): string => path.join(dir, name);
  const { ca, client, certificate, key } = TLS_DIR_FILES;
  return `made certificates for ${[...members, ...clients].join(', ')} and a client in ${dir}

One setting configures both members and commands:
  export QUORATE_TLS_DIR=${path.resolve(dir)}
  QUORATE_ROOT_CERTIFICATE=true quorate serve ...
  quorate status

The client certificate belongs to the administrator, root. Create one for each application: quorate certificates --client NAME
Revoke a lost one: quorate certificates --revoke NAME

Other clients:
  etcdctl --endpoints https://... --cacert ${file(ca)} --cert ${file(certificate(client))} --key ${file(key(client))} get a

A member needs ${ca}, ${TLS_DIR_FILES.memberCa} and the files with its name. Keep ${TLS_DIR_FILES.caKey} and ${TLS_DIR_FILES.memberCaKey} off the members' machines.
`;
}
