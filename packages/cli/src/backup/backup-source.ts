/**
 * Chooses the member that a backup is taken from.
 *
 * A member streams whatever it has applied, as in etcd, even if it has been cut off for days. A linearizable read
 * before the stream proves that the member has every acknowledged write.
 */

import { setTimeout as delay } from 'node:timers/promises';
import { Client, StoreError } from '@quorate/client';
import { type ResponseHeader, SERVICES } from '@quorate/proto';
import { plainMessage } from '../common/advice.js';
import { CliFailure, EXIT } from '../common/io.js';
import { isSharedDirectory, NEEDS_SERVER, settingsOf } from '../connection/client.js';
import type { ConnectionSettings } from '../connection/client-command.js';
import { exitCodeOf } from '../connection/exit-codes.js';
import { requestOrThrow } from '../connection/http.js';

/** Connection settings of `quorate snapshot save`. `timeoutMs` limits the whole backup. */
export interface SourceOptions extends ConnectionSettings {
  /** Whether to accept any member that responds, even one without a leader. */
  readonly stale: boolean;
}

export interface BackupSource {
  readonly address: string;
  /** A client that connects only to this member. The caller closes it. */
  readonly client: Client;
  /** Connection settings for HTTP requests to this member only. */
  readonly connection: ConnectionSettings;
  /** Results of reads made before the backup, which the backup is checked against. Empty with `stale`. */
  readonly expectations: readonly BackupExpectation[];
}

/** The cluster id and minimum revision of an up-to-date backup. */
export type BackupExpectation = Pick<ResponseHeader, 'clusterId' | 'revision'>;

/** Time for a member to prove that it is up to date. It is long enough for an election. */
const CONFIRM_TIMEOUT_MS = 10_000;
/** Head start of each endpoint over the next one. */
const HEAD_START_MS = 1_000;

const STALE_ADVICE =
  'no member could confirm that its data is current. If a majority of members is permanently lost, ' +
  "use --stale to save a surviving member's data (docs/operating/emergencies/lost-majority.md)";

/** Advice for a member that responds with `no leader` despite --stale. */
export const REFUSAL_ADVICE =
  "saving a backup without a leader requires the root password. If the member has restarted and has not loaded its users, run the command on the member's own machine. Alternatively, recover with --force-new-cluster (docs/operating/emergencies/lost-majority.md)";

export function isNoLeader(error: unknown): boolean {
  return error instanceof StoreError && error.etcdName === 'NoLeader';
}

/** Resolves with the first endpoint that is up to date. Rejects with a CliFailure that gives each endpoint's reason. */
export async function chooseSource(options: SourceOptions): Promise<BackupSource> {
  if (isSharedDirectory(options)) throw new CliFailure(EXIT.failed, NEEDS_SERVER);

  const { addresses, stale } = options;
  const members = addresses.map((address) => {
    const connection = { ...options, addresses: [address], timeoutMs: Math.min(options.timeoutMs, CONFIRM_TIMEOUT_MS) };
    return { address, connection, client: new Client(settingsOf(connection)) };
  });

  const decided = new AbortController();
  let chosen: BackupSource | undefined;
  try {
    chosen = await Promise.any(
      members.map(async (member, index) => {
        await delay(index * HEAD_START_MS, undefined, { signal: decided.signal });
        if (!stale) return { ...member, expectations: await confirmUpToDate(member) };
        await member.client.maintenance.status();
        return { ...member, expectations: [] };
      }),
    );
    return chosen;
  } catch (error) {
    throw noSourceError((error as AggregateError).errors, options);
  } finally {
    decided.abort();
    await Promise.all(members.filter(({ client }) => client !== chosen?.client).map(({ client }) => client.close()));
  }
}

async function confirmUpToDate({
  client,
  connection,
}: Pick<BackupSource, 'client' | 'connection'>): Promise<readonly BackupExpectation[]> {
  try {
    // The list of alarms is the linearizable read that needs no permission on a key, and that no alarm forbids.
    const { header } = await client.call(SERVICES['etcdserverpb.Maintenance'].Alarm, { action: 'GET' });
    return header === undefined ? [] : [header];
  } catch (error) {
    if (!(error instanceof StoreError) || error.etcdName !== 'NotSupportedForLearner') throw error;
  }

  // A learner serves backups, but linearizable reads only through the HTTP API. It lists the members even after it has
  // stopped serving because of a split brain. A read of any key fails then, and also if the learner has refused the
  // login.
  const { header } = await client.call(SERVICES['etcdserverpb.KV'].Range, {
    key: Buffer.from('any'),
    serializable: true,
  });

  // The HTTP request has a connection of its own, which a load balancer may lead to another member than the learner.
  const listed = parseExpectation(await requestOrThrow(connection, { method: 'GET', path: '/cluster/members' }));
  return [header, listed].filter((expectation) => expectation !== undefined);
}

/** Returns undefined for a stored member list that names no revision. */
function parseExpectation(memberList: string): BackupExpectation | undefined {
  const { clusterId, revision } = JSON.parse(memberList) as { readonly clusterId?: number; readonly revision?: number };
  return clusterId === undefined || revision === undefined ? undefined : { clusterId: BigInt(clusterId), revision };
}

/** A member waits for a leader before it refuses a login, so the deadline may pass first. */
function isDeadlineExceeded(error: unknown): boolean {
  return error instanceof StoreError && error.grpcName === 'DEADLINE_EXCEEDED';
}

function noSourceError(errors: readonly unknown[], { addresses, stale }: SourceOptions): unknown {
  const bug = errors.find((error) => !(error instanceof StoreError || error instanceof CliFailure));
  if (bug !== undefined) return bug;

  const failures = errors as readonly (StoreError | CliFailure)[];
  const reasons = failures.map(({ message }, index) => `${addresses[index]}: ${plainMessage(message)}`);
  const codes = failures.map((failure) =>
    failure instanceof CliFailure ? failure.exitCode : exitCodeOf('backup', failure),
  );

  const isUnavailable = codes.every((code) => code === EXIT.unavailable);
  if (isUnavailable && !stale) reasons.push(STALE_ADVICE);
  else if (stale && failures.some((failure) => isNoLeader(failure) || isDeadlineExceeded(failure))) {
    reasons.push(REFUSAL_ADVICE);
  }

  const message = reasons.join('; ');
  return new CliFailure(isUnavailable ? EXIT.unavailable : EXIT.failed, message, { cause: failures[0] });
}
