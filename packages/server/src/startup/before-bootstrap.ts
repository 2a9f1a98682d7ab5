/** The last checks of a server that has an empty data directory, and is about to bootstrap a cluster. */
import { readdir, realpath } from 'node:fs/promises';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { OpenOptions } from '@quorate/replica';
import { type Config, runsAlone } from '../config/settings.js';
import type { HttpApi } from '../http-api/api.js';
import type { Log } from './log.js';
import { refuseUnexpanded } from './secure-start.js';

const REMINDER_MS = 60_000;

const RUNNING_CLUSTER_MESSAGE =
  'the data directory is empty, but a running cluster dials this peer address, so this member waits and bootstraps no second one';
const NEW_STORE_WARNING =
  'the data directory is empty, and neither --peer-listen nor --join is set: creating a new store, which runs alone';
const JOIN_ADVICE = 'restart the member with the client addresses of the others in --join';
const ETCD_JOIN_ADVICE =
  'remove and add the member with etcdctl, and restart it with all members in --initial-cluster and with --initial-cluster-state existing';

interface StartingServer {
  readonly api: HttpApi;
  readonly log: Log;
  readonly signal: AbortSignal;
  readonly hasEtcdFlags: boolean;
}

export function beforeBootstrap(config: Config, server: StartingServer): NonNullable<OpenOptions['beforeBootstrap']> {
  return async (findCaller, isAlone) => {
    refuseUnexpanded(config, ['rootPassword', 'joinToken']);
    if (isAlone) server.api.leaveNoCluster();
    const caller = await findCaller();
    if (caller !== undefined) await waitForOperator(caller.clusterId, server);
    // Advise a restore only after checking that no running cluster connects to this peer port, because a restore would create a second
    // cluster.
    const advice = await rescueAdvice(config);
    if (advice !== undefined) throw new Error(advice);
    if (runsAlone(config)) server.log.warn(NEW_STORE_WARNING);
  };
}

/**
 * Returns advice if the member saved an emergency backup next to its data directory after losing that directory. A supervisor restarts a
 * member that has lost its directory, and a new store would then serve no keys, and ask for no login.
 */
export async function rescueAdvice({ raftStoreDir = '.' }: Config): Promise<string | undefined> {
  const { dir, base } = path.parse(await realpath(raftStoreDir).catch(() => raftStoreDir));
  // The member's user need not have permission to list the parent directory.
  const names = await readdir(dir).catch((): string[] => []);
  const file = names.toSorted().findLast((name) => name.startsWith(`${base}.rescued-`) && name.endsWith('.db'));
  if (file === undefined) return undefined;
  return (
    `this member lost its data directory and saved the data in ${path.join(dir, file)}, so it creates no empty store. ` +
    'To get the data back, follow the error that the member logged then, which ends with a `quorate snapshot restore` command ' +
    '("A removed directory" in docs/operating/emergencies/member-differs.md). To start empty, delete that file and restart the member'
  );
}

/**
 * Logs advice until the server stops. The member does not join the cluster that connected to it, which is unauthenticated and would learn
 * the join token. Nor does it exit: a supervisor would restart it until the other members happen to be down.
 */
async function waitForOperator(clusterId: number, { log, signal, hasEtcdFlags }: StartingServer): Promise<never> {
  const advice = `To join that cluster, ${hasEtcdFlags ? ETCD_JOIN_ADVICE : JOIN_ADVICE}. To start a new cluster, stop that cluster and restart the member`;
  for (;;) {
    log.error({ clusterId }, `${RUNNING_CLUSTER_MESSAGE}. ${advice}`);
    await sleep(REMINDER_MS, undefined, { signal }).catch(() => signal.throwIfAborted());
  }
}
