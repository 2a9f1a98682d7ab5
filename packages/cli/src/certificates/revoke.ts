/**
 * `quorate certificates --revoke`: adds every certificate that a member or a user has had to the directory's revocation
 * lists. Members with QUORATE_TLS_DIR reload those lists, refuse the certificates and end their connections.
 */
import { rm, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { makeRevocationList } from '@quorate/io/tls';
import { TLS_DIR_FILES } from '@quorate/server/config';
import { CliFailure, type CliIo, EXIT } from '../common/io.js';
import { CLIENT_CA, MEMBER_CA, ROOT_USER, readCa, readCrl, replaceFile } from './folder.js';
import { readIssuedCertificates, subjectOf, unrecordedCertificates } from './issued.js';
import { readRecord } from './record.js';

const LOCK_FILE = 'revoke.lock';
const LOCK_WAIT_MS = 10_000;
const LOCK_RETRY_MS = 25;

export interface RevokeOptions {
  readonly dir: string;
  /** Names of members and users. */
  readonly names: readonly string[];
  readonly json: boolean;
}

export async function revoke(io: CliIo, { dir, names, json }: RevokeOptions): Promise<void> {
  try {
    const written = await withLockFile(dir, () => writeRevocationLists(dir, names));
    const lists = written.map((name) => path.join(dir, name));
    const isMember = written.includes(MEMBER_CA.crlFile);
    io.out(json ? `${JSON.stringify({ dir, revoked: names, lists })}\n` : nextStepsText(names, lists, isMember));
  } catch (error) {
    if (error instanceof CliFailure) throw error;
    throw new CliFailure(EXIT.failed, (error as Error).message, { cause: error });
  }
}

/** Runs `work` under a lock file. Each revocation rewrites a whole list, so two at once would drop an entry. */
async function withLockFile<T>(dir: string, work: () => Promise<T>): Promise<T> {
  const lock = path.join(dir, LOCK_FILE);
  for (let waitedMs = 0; ; waitedMs += LOCK_RETRY_MS) {
    try {
      await writeFile(lock, '', { flag: 'wx' });
      break;
    } catch (cause) {
      const { code, message } = cause as NodeJS.ErrnoException;
      if (code === 'ENOENT') {
        throw new Error(`directory ${dir} does not exist: specify the CA directory with --dir`, { cause });
      }
      if (code !== 'EEXIST') throw new Error(`cannot write to ${dir}: ${message}`, { cause });
    }

    if (waitedMs >= LOCK_WAIT_MS) {
      throw new Error(`another revocation is in progress; if that process is no longer running, delete ${lock}`);
    }
    await delay(LOCK_RETRY_MS);
  }

  try {
    return await work();
  } finally {
    await rm(lock, { force: true });
  }
}

/** Returns the names of the written lists. Writes nothing unless every name can be revoked. */
async function writeRevocationLists(dir: string, names: readonly string[]): Promise<readonly string[]> {
  const record = await readRecord(dir);
  const issued = await readIssuedCertificates(dir, record);
  const known = [...record, ...unrecordedCertificates(issued, record)];

  const chosen = names.flatMap((name) => {
    const own = known.filter(({ file }) => filesOf(name).includes(file));
    if (own.length > 0) return own;
    const others = [...new Set(known.map(({ file }) => file.replace(/(?:\.member)?\.crt$/u, '')))].toSorted();
    throw new CliFailure(
      EXIT.usage,
      `${dir} has no certificate for ${name}; available: ${others.join(', ') || 'none'}`,
    );
  });

  const lists = new Map<string, string>();
  for (const files of [CLIENT_CA, MEMBER_CA]) {
    const own = chosen.filter(({ file }) => file.endsWith('.member.crt') === (files === MEMBER_CA));
    if (own.length === 0) continue;

    const authority = await readCa(dir, files);
    if (authority === undefined) {
      throw new Error(`${dir} has no ${files.keyFile}: run this command where the CA was created`);
    }
    for (const { file } of own) {
      const present = issued.get(path.basename(file, '.crt'));
      // The id of a short serial number includes its issuer, so the list of this CA would not match it.
      if (present?.hasShortSerial === true && present.issuer !== subjectOf(authority)) {
        throw new Error(`${file} was not issued by ${files.certFile}: revoke it with the CA that issued it`);
      }
    }

    const before = [...(await readCrl(dir, files.crlFile)).values()];
    const all = [...own.map(({ serial }) => ({ serial, atMs: Date.now() })), ...before];
    lists.set(files.crlFile, makeRevocationList([...new Map(all.map((one) => [one.serial, one])).values()], authority));
  }

  for (const [name, list] of lists) await replaceFile(dir, name, list);
  return [...lists.keys()];
}

function filesOf(name: string): readonly string[] {
  const { certificate, memberCertificate, client } = TLS_DIR_FILES;
  return [certificate(name), memberCertificate(name), ...(name === ROOT_USER ? [certificate(client)] : [])];
}

function nextStepsText(names: readonly string[], lists: readonly string[], isMember: boolean): string {
  return `revoked the certificates of ${names.join(', ')}

Members that use this directory as QUORATE_TLS_DIR close the affected connections immediately. Copy ${lists.join(' and ')} to the directory of every other member.
${isMember ? 'A revoked member still counts toward the quorum until you remove it: quorate member remove NAME\n' : ''}`;
}
