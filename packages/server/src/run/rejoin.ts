/**
 * Implements QUORATE_REJOIN: when a removed member restarts, it rejoins the cluster with an empty data folder.
 *
 * This helps orchestrators that are unaware of removals: after scaling down and up, Kubernetes restarts a pod on its old volume. The old
 * folder is renamed and kept until the next rejoin.
 */
import { renameSync, rmSync } from 'node:fs';
import type { Log } from './log.js';

/** The outcome of running a member once, from its start to its stop. */
export interface Ending {
  /** The error that stopped the member, or undefined after a requested shutdown. */
  readonly error: Error | undefined;
  readonly wasReady: boolean;
}

/** Whether the member discovered during startup that it had been removed from the cluster. */
export function foundItselfRemoved({ error, wasReady }: Ending): boolean {
  return !wasReady && error !== undefined && 'code' in error && error.code === 'removed';
}

export function setAside(folder: string, log: Log): void {
  const kept = `${folder}.removed`;
  rmSync(kept, { recursive: true, force: true });
  renameSync(folder, kept);
  log.warn({ kept }, 'this member was removed from its cluster: it joins again with an empty folder (QUORATE_REJOIN)');
}
