/**
 * The rules for a member's settings that open() and the server share. The server checks them before it starts, so that
 * `--print-config` reports them. Each caller passes the names under which its user knows the settings.
 */
import { isLoopback } from './loopback.js';

/** Fewest heartbeats in an election timeout, so that a few late or lost ones cause no election. */
export const HEARTBEATS_PER_ELECTION_MIN = 5;
export const TICKS_PER_HEARTBEAT_MIN = 5;
export const PRIORITY_RANGE = [0, 255] as const;
/** The patterns allow no user or password, because the URLs appear in the log and the status. */
export const BACKUP_URL: RegExp = /^(?:s3:\/\/[\w.-]+(?:\/[^\p{Cc}?#]*)?|file:\/\/\/[^\p{Cc}?#]+)$/u;
export const BACKUP_ENDPOINT: RegExp = /^https?:\/\/[^\s/?#@]+(?:\/[^\s?#]*)?$/;

type Named<Value> = readonly [name: string, value: Value];

/** Timers drop fractions of a millisecond, which would make timeouts that are counted in ticks inaccurate. */
export function tickMsOf(heartbeatMs: number): number {
  return Math.floor(heartbeatMs / TICKS_PER_HEARTBEAT_MIN);
}

/** Returns a sentence for each timeout that is too short for the heartbeat. */
export function timingProblems(
  [heartbeat, heartbeatMs = 0]: Named<number | undefined>,
  election: Named<number | undefined>,
  request: Named<number | undefined>,
  format: (ms: number) => string = String,
): readonly string[] {
  const check = ([name, ms = Infinity]: Named<number | undefined>, leastMs: number, share: string): string[] =>
    ms < leastMs
      ? [`${name} ${format(ms)} is too short: it must be at least ${format(leastMs)}, which is ${share} ${heartbeat}`]
      : [];
  return [
    ...check(election, HEARTBEATS_PER_ELECTION_MIN * heartbeatMs, `${HEARTBEATS_PER_ELECTION_MIN} times`),
    ...check(request, tickMsOf(heartbeatMs), 'a fifth of'),
  ];
}

/** `backup` says which setting names the backup. */
export function restoreProblem([name, mode = 'never']: Named<string | undefined>, backup: string): string | undefined {
  return mode === 'never'
    ? undefined
    : `${name} is "${mode}", which requires ${backup} to name a backup: remove ${name} to run without one`;
}

/**
 * Refuses peer ports that demand no token or certificate, unless they are on loopback. A trusted network does not
 * excuse the port of a cluster with users, because whoever sets up users distrusts somebody.
 */
export function peerPortProblem(
  unguarded: readonly string[],
  { hasUsers, isTrusted }: { readonly hasUsers: boolean; readonly isTrusted: boolean },
  advice: { readonly guard: string; readonly trust: string },
): string | undefined {
  const address = unguarded.find((one) => !isLoopback(one));
  if (address === undefined || (isTrusted && !hasUsers)) return undefined;
  const trust = hasUsers ? '' : `. If you trust every machine of the network, set ${advice.trust}`;
  return `anybody who reaches the peer port ${address} could read and write all keys: ${advice.guard}${trust}`;
}
