/** Detects a lasting loss of the leader, so that a stream that requires one can send its client to another member. */
import type { EtcdDependencies } from './dependencies.js';

/** A stream that requires a leader is closed after this many election timeouts without one [E24]. */
const LEADERLESS_ELECTIONS = 3;

/**
 * Calls `lost` after LEADERLESS_ELECTIONS election timeouts without a leader. Returns a function that cancels the wait.
 */
export function whenLeaderless({ executor, settings }: EtcdDependencies, lost: () => void): () => void {
  let timer: NodeJS.Timeout | undefined;
  const end = executor.onLeaderChange((leaderId) => {
    clearTimeout(timer);
    timer = leaderId === 0 ? setTimeout(lost, LEADERLESS_ELECTIONS * settings.electionMs) : undefined;
  });
  return () => {
    clearTimeout(timer);
    end();
  };
}
