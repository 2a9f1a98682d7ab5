/**
 * `quorate migrate`: copies a running etcd's data and then follows its changes. Progress is printed on standard error.
 *
 * - The first SIGINT starts the cut-over to the target cluster. From then on, clients must not write to the source.
 * - A second SIGINT aborts the migration. Running the command again resumes it.
 */

import { appendFileSync } from 'node:fs';
import { Client, ClientStore } from '@quorate/client';
import { pluralize } from '@quorate/common/plural';
import type { ClientResponse } from '@quorate/server/calling';
import { printable } from '@quorate/server/common';
import { CliFailure, type CliIo, EXIT } from '../common/io.js';
import { type ProgressLine, type ProgressStep, withProgress } from '../common/progress.js';
import { onStopSignals } from '../common/signals.js';
import { clientFailure, settingsOf } from '../connection/client.js';
import type { ConnectionSettings } from '../connection/client-command.js';
import { DEFAULT_TIMEOUT_MS } from '../connection/endpoints.js';
import { errorTextOf, request } from '../connection/http.js';
import { MigrationFailure } from './failure.js';
import { type Grants, grantsOf, revokeOutdated, targetOnlyGrants } from './grants.js';
import { Migration, type MigrationOptions, type MigrationProgress } from './migration.js';
import type { TargetReplacement } from './replacement.js';
import { PROGRESS_MARKER_KEY, withRetries } from './target.js';
import { copyUsers, isAuthEnabled } from './users.js';

export interface MigrateOptions {
  readonly from: ConnectionSettings;
  readonly to: ConnectionSettings;
  /** Output file for the generated passwords. If undefined, users and roles are not copied. */
  readonly usersFile?: string | undefined;
  readonly untilSynced: boolean;
  readonly replaceTarget: boolean | number;
  /** Whether to copy the keys even if the target cannot raise its revision. */
  readonly allowLowerRevisions: boolean;
  readonly keysPerSecond: number;
  readonly json: boolean;
}

const REPORT_INTERVAL_MS = 1_000;
const STEPS: Readonly<Record<MigrationProgress['phase'], ProgressStep>> = {
  copy: { label: 'copying', unit: 'keys' },
  follow: { label: 'following', unit: 'changes' },
  verify: { label: 'comparing source and target' },
};
/**
 * Number of HTTP failures, while gRPC works, after which the target is assumed to have no HTTP API. Fewer could be
 * caused by a restart between the two requests.
 */
const HTTP_FAILURES_MAX = 3;
/** HTTP statuses with which the target refuses to raise its revision for lack of permission. */
const DENIED_STATUSES: ReadonlySet<number> = new Set([401, 403]);
const OPEN_TARGET =
  'nothing was copied: the source has authentication enabled, but anybody could read the target; ' +
  'run `quorate auth enable` at the target first, and pass --to-user';
const RESTART_CLIENTS_ADVICE =
  'restart all clients of the source, or their watches may hang and a stale compare-and-set may succeed';

export async function migrate(io: CliIo, options: MigrateOptions): Promise<void> {
  const { from, to, usersFile, json, allowLowerRevisions, ...settings } = options;
  const source = new Client(settingsOf(from));
  const target = new Client(settingsOf(to));
  const stores = { source: new ClientStore(source), target: new ClientStore(target) };

  const cutOver = new AbortController();
  const removeHandler = onStopSignals(['SIGINT'], () => {
    io.err(
      'cutting over: clients must no longer write to the source; to abort, wait a second and press Ctrl-C again\n',
    );
    cutOver.abort();
  });

  if (!settings.untilSynced) io.err('copying, then following changes; press Ctrl-C (SIGINT) to cut over\n');
  try {
    if ((await isAuthEnabled(source)) && !(await isAuthEnabled(target))) throw new MigrationFailure(OPEN_TARGET);

    const users = usersFile === undefined ? {} : userCopyHooks(io, source, target, usersFile);
    const onReplace = ({ deleted, targetKeys }: TargetReplacement): void =>
      io.err(`deleting ${deleted} of the target's ${pluralize(targetKeys, 'key')} and overwriting the rest\n`);

    const raise = createRevisionRaiser(stores.target, { ...to, timeoutMs: DEFAULT_TIMEOUT_MS });
    const raiseRevision = async (above: number): Promise<boolean> => {
      const obstacle = await raise(above);
      if (obstacle === undefined) return true;
      const problem = `the target's revision cannot be raised above the source's (${obstacle})`;
      if (!allowLowerRevisions) {
        throw new MigrationFailure(
          `${problem}: use --allow-lower-revisions to copy anyway; then ${RESTART_CLIENTS_ADVICE}`,
        );
      }
      io.err(`${problem}: ${RESTART_CLIENTS_ADVICE}\n`);
      return false;
    };

    const result = await withProgress(io, { label: 'listing the keys' }, (display) => {
      const onProgress = display.isShown ? terminalProgress(display) : logProgress(io);
      const callbacks = { ...users, onProgress, onReplace, raiseRevision };
      return Migration.run({ ...stores, cutOver: cutOver.signal, ...callbacks, ...settings });
    });

    const { keys, leases, sourceRevision, targetRevision, hash, writtenSince } = result;
    const text =
      `migrated: ${pluralize(keys, 'key')}, ${pluralize(leases, 'lease')}, equal on both sides (SHA-256 ${hash}); ` +
      `source revision ${sourceRevision}, target revision ${targetRevision}\n`;
    io.out(json ? `${JSON.stringify(result)}\n` : text);
    if (writtenSince) {
      throw new CliFailure(
        EXIT.failed,
        'clients wrote to the source after the cut-over revision: those writes are missing from the target',
      );
    }
  } catch (error) {
    if (error instanceof MigrationFailure) throw new CliFailure(EXIT.failed, error.message, { cause: error });
    throw clientFailure(error);
  } finally {
    removeHandler();
    await Promise.all([stores.source.close(), stores.target.close()]);
  }
}

/**
 * A watch reports no change of users and roles, so they are copied again at the cut-over. The first copy makes a wrong
 * login fail early.
 */
function userCopyHooks(
  io: CliIo,
  source: Client,
  target: Client,
  file: string,
): Pick<MigrationOptions, 'onAccepted' | 'onVerified'> {
  let preexisting: Grants = new Map();
  return {
    onAccepted: async () => {
      preexisting = await grantsOf(target);
      await migrateUsers(io, source, target, file);
    },
    onVerified: async () => {
      await revokeOutdated(source, target, preexisting);
      await migrateUsers(io, source, target, file);
      for (const grant of await targetOnlyGrants(source, target)) {
        io.err(`warning: the ${printable(grant)} exists only on the target: remove it if this is not intended\n`);
      }
    },
  };
}

async function migrateUsers(io: CliIo, source: Client, target: Client, file: string): Promise<void> {
  const appendToFile = (text: string): void => {
    try {
      appendFileSync(file, text, { mode: 0o600 });
    } catch (cause) {
      const message = `cannot write the new passwords to ${file}: ${(cause as Error).message}`;
      throw new CliFailure(EXIT.failed, message, { cause });
    }
  };

  // Check that the password file is writable before adding any user, so that no generated password is lost.
  appendToFile('');
  const copied = await copyUsers(source, target, (user, password) => appendToFile(`${user}:${password}\n`));

  const { added, withoutPassword, roles } = copied;
  const where = added.length === withoutPassword.length ? '' : `; the new passwords are in ${file}`;
  io.err(`copied ${pluralize(roles, 'role')} and ${pluralize(added.length, 'new user')}${where}\n`);
  if (withoutPassword.length > 0) {
    const names = withoutPassword.map((name) => printable(name)).join(', ');
    io.err(`users without a password need QUORATE_TLS_CLIENT_CERT_AUTH at the target: ${names}\n`);
  }
}

/**
 * Returns a function that raises the target's revision. The function resolves with the reason why it cannot, or with
 * undefined.
 */
function createRevisionRaiser(
  target: ClientStore,
  connection: ConnectionSettings,
): (above: number) => Promise<string | undefined> {
  let hasHttp = false;
  let httpFailures = 0;
  const triesNext = (status: number): boolean => {
    hasHttp = true;
    return status >= 500 || status === 429;
  };

  const requestRaise = async (above: number): Promise<ClientResponse | undefined> => {
    try {
      return await request(connection, {
        method: 'POST',
        path: '/cluster/raise-revision',
        body: { above },
        isRepeatable: true,
        triesNext,
      });
    } catch (error) {
      const { maintenance } = target.client;
      if (!hasHttp && (await maintenance.status().catch(() => undefined)) !== undefined) httpFailures += 1;
      if (hasHttp || httpFailures < HTTP_FAILURES_MAX) throw error;
      return undefined;
    }
  };

  return async (above) => {
    const response = await withRetries(
      () => requestRaise(above),
      (error) => error instanceof CliFailure && error.exitCode === EXIT.unavailable,
    ).catch((error: unknown) => {
      if (error instanceof CliFailure) return error;
      throw error;
    });

    if (response === undefined) return 'it has no HTTP API';
    if (response instanceof CliFailure) return response.message;
    if (DENIED_STATUSES.has(response.status)) {
      return `${errorTextOf(response)}; this requires a --to-user with the root role`;
    }
    if (response.status !== 200) return errorTextOf(response);

    // A proxy may send HTTP and gRPC to different servers.
    const { revision } = await withRetries(() => target.kv.range({ key: PROGRESS_MARKER_KEY, countOnly: true }));
    return revision > above ? undefined : 'its HTTP API accepted the request, but the revision was not raised';
  };
}

function terminalProgress(display: ProgressLine): (progress: MigrationProgress) => void {
  let shown: MigrationProgress['phase'] | undefined;
  let changesBefore = 0;
  let changesSoFar = 0;
  return ({ phase, revision, sourceRevision, changes, keysLeft }) => {
    if (phase !== shown) {
      display.begin(STEPS[phase]);
      shown = phase;
      changesBefore = changesSoFar;
    }

    changesSoFar = changes;
    const done = changes - changesBefore;
    if (phase === 'follow') {
      display.rename(`following, lag ${pluralize(Math.max(0, sourceRevision - revision), 'revision')}`);
    }
    display.set(done, phase === 'copy' ? done + keysLeft : undefined);
  };
}

/** Prints progress as one log line every REPORT_INTERVAL_MS. Used without a terminal. */
function logProgress(io: CliIo): (progress: MigrationProgress) => void {
  let reportedAtMs = -Infinity;
  return ({ phase, revision, sourceRevision, changes, keysLeft, leases }) => {
    const nowMs = performance.now();
    if (phase !== 'verify' && nowMs - reportedAtMs < REPORT_INTERVAL_MS) return;
    reportedAtMs = nowMs;
    const lag =
      phase === 'copy'
        ? `${pluralize(keysLeft, 'key')} left`
        : `lag ${pluralize(Math.max(0, sourceRevision - revision), 'revision')}`;
    io.err(
      `${phase}: ${pluralize(changes, 'change')}, ${pluralize(leases, 'lease')}, revision ${revision} of ${sourceRevision}, ${lag}\n`,
    );
  };
}
