/**
 * `quorate migrate`: copies a running etcd's data and then follows its changes. Progress is printed on standard error.
 *
 * - The first SIGINT starts the cut-over to the target cluster. From then on, clients must not write to the source.
 * - A second SIGINT aborts the migration. Running the command again resumes it.
 */
import { appendFileSync } from 'node:fs';
import { Client, type Credentials } from '@quorate/client';
import { printable } from '../common/printable.js';
import { MigrationFailure } from '../migrate/failure.js';
import { Migration, type Progress } from '../migrate/migration.js';
import type { Replacement } from '../migrate/replacement.js';
import { persistently } from '../migrate/target.js';
import { copyUsers } from '../migrate/users.js';
import { authorizationOf } from './credentials.js';
import { DEFAULT_TIMEOUT_MS, Endpoints, messageOf } from './endpoints.js';
import { CliFailure, type CliIo, EXIT } from './io.js';
import { onStopSignals } from './signals.js';
import { clientFailure } from './snapshot.js';
import { type CommandTls, clientOptions } from './tls-options.js';

export interface MigrateOptions {
  readonly from: readonly string[];
  readonly to: readonly string[];
  readonly fromTls?: CommandTls;
  readonly toTls?: CommandTls;
  readonly fromUser?: Credentials | undefined;
  readonly toUser?: Credentials | undefined;
  /** Output file for the generated passwords. If undefined, users and roles are not copied. */
  readonly usersFile?: string | undefined;
  readonly untilSynced: boolean;
  readonly replaceTarget: boolean | number;
  readonly keysPerSecond: number;
  readonly json: boolean;
}

const REPORT_MS = 1_000;

export async function migrate(io: CliIo, options: MigrateOptions): Promise<void> {
  const { from, to, fromTls, toTls, fromUser, toUser, usersFile, json, ...settings } = options;
  const source = new Client({ ...clientOptions(from, fromTls), ...(fromUser && { auth: fromUser }) });
  const target = new Client({ ...clientOptions(to, toTls), ...(toUser && { auth: toUser }) });
  const cutOver = new AbortController();
  const removeHandler = onStopSignals(['SIGINT'], () => {
    io.err(
      'cutting over: no client may write to the source from now on; repeat the signal after a second to give up\n',
    );
    cutOver.abort();
  });
  if (!settings.untilSynced) io.err('copying, then following changes; an interrupt (Ctrl-C) cuts over\n');
  try {
    const onAccepted = async (): Promise<void> => {
      if (usersFile !== undefined) await migrateUsers(io, source, target, usersFile);
    };
    const onProgress = reporter(io);
    const onReplace = ({ deleted, targetKeys }: Replacement): void =>
      io.err(`deletes ${deleted} of the target's ${targetKeys} keys, and overwrites the others\n`);
    const raiseRevision = raiser(io, new Endpoints(to, DEFAULT_TIMEOUT_MS, toTls, authorizationOf(toUser)));
    const callbacks = { onAccepted, onProgress, onReplace, raiseRevision };
    const result = await Migration.run({ source, target, cutOver: cutOver.signal, ...callbacks, ...settings });
    const { keys, leases, sourceRevision, targetRevision, hash, writtenSince } = result;
    const text = `migrated: ${keys} keys, ${leases} leases, equal on both sides (SHA-256 ${hash}); source revision ${sourceRevision}, target revision ${targetRevision}\n`;
    io.out(json ? `${JSON.stringify(result)}\n` : text);
    if (writtenSince) {
      throw new CliFailure(
        EXIT.failed,
        'clients wrote to the source after that revision: the target lacks those writes',
      );
    }
  } catch (error) {
    if (error instanceof MigrationFailure) throw new CliFailure(EXIT.failed, error.message, { cause: error });
    throw clientFailure(error);
  } finally {
    removeHandler();
    await Promise.all([source.close(), target.close()]);
  }
}

async function migrateUsers(io: CliIo, source: Client, target: Client, file: string): Promise<void> {
  const keep = (text: string): void => {
    try {
      appendFileSync(file, text, { mode: 0o600 });
    } catch (cause) {
      const message = `${file} cannot take the new passwords: ${(cause as Error).message}`;
      throw new CliFailure(EXIT.failed, message, { cause });
    }
  };
  // Check that the password file is writable before adding any user, so that no generated password is lost.
  keep('');
  const copied = await copyUsers(source, target, (user, password) => keep(`${user}:${password}\n`));
  const { added, withoutPassword, roles, isEnabled } = copied;
  const where = added.length === withoutPassword.length ? '' : `; the new passwords are in ${file}`;
  io.err(`copied ${roles} roles and ${added.length} new users${where}\n`);
  if (withoutPassword.length > 0) {
    const names = withoutPassword.map((name) => printable(name)).join(', ');
    io.err(`users without a password need QUORATE_TLS_CLIENT_CERT_AUTH at the target: ${names}\n`);
  }
  if (isEnabled) io.err('the source asks for users: run `quorate auth enable` at the target after the cut-over\n');
}

/**
 * Returns a callback that raises the target cluster's revision.
 *
 * A refusal only prints a warning, and the keys are still copied. This allows migrating to etcd, which cannot raise its revision.
 */
function raiser(io: CliIo, target: Endpoints): (above: number) => Promise<boolean> {
  return async (above) => {
    // The request is safe to repeat, so it can be retried like a read.
    const call = { method: 'POST', path: '/cluster/raise-revision', body: { above }, isRead: true } as const;
    const answer = await persistently(
      () => target.call({ ...call, judge: ({ status }) => (status >= 500 || status === 429 ? 'elsewhere' : 'final') }),
      (error) => error instanceof CliFailure && error.exitCode === EXIT.unavailable,
    ).catch((cause: unknown) => {
      throw new MigrationFailure(
        `the target's revision cannot be raised through its HTTP API: ${(cause as Error).message}`,
      );
    });
    if (answer.status === 200) return true;
    io.err(
      `the target's revisions cannot be raised above the source's (${messageOf(answer)}): restart all clients of the source, or their watches may wait for ever and a stale compare-and-set may succeed\n`,
    );
    return false;
  };
}

function reporter(io: CliIo): (progress: Progress) => void {
  let saidMs = -Infinity;
  return ({ phase, revision, sourceRevision, changes, keysLeft, leases }) => {
    const nowMs = performance.now();
    if (phase !== 'verify' && nowMs - saidMs < REPORT_MS) return;
    saidMs = nowMs;
    const lag = phase === 'copy' ? `${keysLeft} keys left` : `lag ${Math.max(0, sourceRevision - revision)} revisions`;
    io.err(`${phase}: ${changes} changes, ${leases} leases, revision ${revision} of ${sourceRevision}, ${lag}\n`);
  };
}
