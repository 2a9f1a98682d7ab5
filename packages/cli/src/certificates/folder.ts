/** Reads and writes the files in the directory of `quorate certificates`. */
import { lchown, readFile, rename, rm, stat, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { CA_KEY_TYPES, type KeyPair, type Revocation, readRevocations } from '@quorate/io/tls';
import { parseCertificates, parsePrivateKey } from '@quorate/runtime/tls-files';
import { TLS_DIR_FILES, USERS_CA } from '@quorate/server/config';

/** One of the directory's two CAs: its common name and its files. */
export interface AuthorityFiles {
  readonly commonName: string;
  readonly certFile: string;
  readonly keyFile: string;
  readonly crlFile: string;
}

export const CLIENT_CA: AuthorityFiles = {
  commonName: USERS_CA,
  certFile: TLS_DIR_FILES.ca,
  keyFile: TLS_DIR_FILES.caKey,
  crlFile: TLS_DIR_FILES.revoked,
};

export const MEMBER_CA: AuthorityFiles = {
  commonName: 'Quorate members CA',
  certFile: TLS_DIR_FILES.memberCa,
  keyFile: TLS_DIR_FILES.memberCaKey,
  crlFile: TLS_DIR_FILES.revokedMembers,
};

/** User name in the CLI's default client certificate. */
export const ROOT_USER = 'root';

/** DER encoding of the X.509 field "version 3". Only such certificates have extensions. */
const VERSION_3 = Buffer.from('a003020102', 'hex');

/**
 * Loads a CA. Returns undefined only if both files are missing, because a new CA invalidates all existing certificates.
 */
export async function readCa(dir: string, { certFile, keyFile }: AuthorityFiles): Promise<KeyPair | undefined> {
  const [cert, key] = await Promise.all([readOptionalFile(dir, certFile), readOptionalFile(dir, keyFile)]);
  if (cert === undefined && key === undefined) return undefined;
  if (cert === undefined || key === undefined) {
    const [there, missing] = cert === undefined ? [keyFile, certFile] : [certFile, keyFile];
    throw new Error(
      `${dir} contains ${there} but not ${missing}: run this command where the CA was created, or use a different --dir`,
    );
  }

  const [certPath, keyPath] = [path.join(dir, certFile), path.join(dir, keyFile)];
  const privateKey = parsePrivateKey({ name: keyPath, content: key });
  const { asymmetricKeyType = '' } = privateKey;
  if (!CA_KEY_TYPES.includes(asymmetricKeyType)) {
    throw new Error(`${keyPath} has unsupported key type ${asymmetricKeyType}; allowed: ${CA_KEY_TYPES.join(', ')}`);
  }

  // During CA rotation the file contains several CAs. Pick the one that matches the private key and lasts longest.
  const [own] = parseCertificates({ name: certPath, content: cert })
    .filter((one) => one.checkPrivateKey(privateKey))
    .toSorted((a, b) => Date.parse(b.validTo) - Date.parse(a.validTo));
  if (own === undefined) throw new Error(`${keyFile} does not match ${certFile} in ${dir}`);
  // Node.js also reports `ca: false` for a root of X.509 version 1, which has no extensions but may sign.
  if (!own.ca && own.raw.subarray(0, 16).includes(VERSION_3)) {
    throw new Error(
      `${certPath} is not a CA certificate: it must have the CA:TRUE constraint and the keyCertSign key usage`,
    );
  }

  return { cert: own.toString(), key: key.toString() };
}

/** Returns the entries of a revocation list, keyed as by revocationIdOf(); none if the file does not exist. */
export async function readCrl(dir: string, listFile: string): Promise<ReadonlyMap<string, Revocation>> {
  const list = await readOptionalFile(dir, listFile);
  try {
    return list === undefined ? new Map() : readRevocations(list).revoked;
  } catch (cause) {
    throw new Error(`${path.resolve(dir, listFile)} cannot be used: ${(cause as Error).message}`, { cause });
  }
}

/** Returns undefined if the file does not exist. */
export async function readOptionalFile(dir: string, name: string): Promise<Buffer | undefined> {
  try {
    return await readFile(path.resolve(dir, name));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw error;
  }
}

/** Replaces a file atomically, because running members may reload it at any time. */
export async function replaceFile(dir: string, name: string, content: string): Promise<void> {
  const file = path.join(dir, name);
  await writeFile(`${file}.new`, content, { mode: name.endsWith('.key') ? 0o600 : 0o644, flush: true });
  // A renewal by root must leave the key readable for the member that owns it.
  const old = process.geteuid?.() === 0 ? await stat(file).catch(() => undefined) : undefined;
  if (old !== undefined) await lchown(`${file}.new`, old.uid, old.gid).catch(() => {});
  await rename(`${file}.new`, file);
}

/** Whether the directory treats `a` and `A` as one file name, as is usual on macOS and Windows. */
export async function ignoresCase(dir: string): Promise<boolean> {
  const name = `.case-${process.pid}`;
  await writeFile(path.join(dir, name), '');
  try {
    return (await readOptionalFile(dir, name.toUpperCase())) !== undefined;
  } finally {
    await rm(path.join(dir, name));
  }
}
