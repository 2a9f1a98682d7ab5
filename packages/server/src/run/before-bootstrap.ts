/** The last checks of a server that has an empty data directory, and is about to bootstrap a cluster. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { OpenOptions } from '@quorate/replica';
import type { Config } from '../config/settings.js';
import type { Log } from './log.js';
import { refuseUnexpanded } from './secure-start.js';

const REMINDER_MS = 60_000;

const DIALLED =
  'the data directory is empty, but a running cluster dials this peer address, so this member waits and bootstraps no second one. ' +
  'To join that cluster, restart the member with the client addresses of the others in SERVICE_RAFT_JOIN_ADDR. ' +
  'To begin anew, stop that cluster and restart the member';

export function beforeBootstrap(
  config: Config,
  log: Log,
  signal: AbortSignal,
  isMajorityEmpty: () => boolean,
): NonNullable<OpenOptions['beforeBootstrap']> {
  return async (findCaller) => {
    // A cluster's first member often has no join address, or outdated ones. If it loses its disk after the cluster has grown, only the
    // dials of the other members show that the cluster exists.
    const caller = isMajorityEmpty() ? undefined : await findCaller();
    if (caller !== undefined) await waitForOperator(caller.clusterId, log, signal);
    // A restore brings back a cluster whose secrets exist already.
    if (config.restore !== 'if-empty') refuseUnexpanded(config, ['rootPassword', 'joinToken']);
  };
}

/**
 * Ends only when the server stops. The member does not join the caller, which has proved nothing and would learn the join token. Nor does
 * it exit: a supervisor would restart it until the other members happen to be down.
 */
async function waitForOperator(clusterId: number, log: Log, signal: AbortSignal): Promise<never> {
  for (;;) {
    log.error({ clusterId }, DIALLED);
    await sleep(REMINDER_MS, undefined, { signal }).catch(() => signal.throwIfAborted());
  }
}
