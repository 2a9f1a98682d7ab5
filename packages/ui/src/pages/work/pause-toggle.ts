/** Pauses and resumes a queue or a schedule. */
import { useEffect, useState } from 'preact/hooks';
import { isTransient } from '../../common/calls.js';
import { toast } from '../../kit/index.js';

/**
 * Returns the action of a button that pauses or resumes `noun`. After a lost response, the next poll may turn that
 * button into its opposite, so the user must learn that the request has arrived.
 */
export function usePauseToggle(
  noun: string,
  isPaused: boolean | undefined,
  send: (change: 'pause' | 'resume') => Promise<unknown>,
  reload: () => Promise<unknown>,
): () => Promise<void> {
  const [unconfirmed, setUnconfirmed] = useState<boolean | undefined>(undefined);
  const report = (paused: boolean): void => {
    setUnconfirmed(undefined);
    toast(`${noun} ${paused ? 'paused' : 'resumed'}.`);
  };
  useEffect(() => {
    if (isPaused !== undefined && isPaused === unconfirmed) report(isPaused);
  }, [isPaused, unconfirmed]);

  return async () => {
    setUnconfirmed(undefined);
    await send(isPaused ? 'resume' : 'pause').catch((error: unknown) => {
      if (isTransient(error)) setUnconfirmed(!isPaused);
      throw error;
    });
    report(!isPaused);
    await reload();
  };
}
