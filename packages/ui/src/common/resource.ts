/** Loads a component's data, and keeps it up to date. */
import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import { type CallName, call, isTransient, type PageRequestOf, type PageResponseOf } from './calls.js';
import { pause } from './connection.js';

export interface Resource<T> {
  /** The last result. It is kept after a transient failure, and cleared after any other. */
  readonly data: T | undefined;
  /** The failure of the last attempt. */
  readonly error: unknown;
  /** Time of the last result, in milliseconds since 1970. */
  readonly loadedAt: number;
  /** Whether the first result for the present arguments is still to come. */
  readonly isLoading: boolean;
  /** Loads again at once. The promise never rejects. */
  readonly reload: () => Promise<void>;
}

export interface ResourceOptions {
  /**
   * Milliseconds between a result and the next request. Default: load once, and again after the tab was hidden or
   * disconnected.
   */
  readonly everyMs?: number | undefined;
  /**
   * Whether to keep the previous arguments' result until the new one arrives, which avoids flicker while a slider is
   * dragged.
   */
  readonly keepsPrevious?: boolean | undefined;
}

const RETRY_MS = 3000;
/**
 * Polling pauses this many times as long as its call took, so that a costly page keeps a member busy for only a small
 * share of the time.
 */
const POLL_PAUSE_FACTOR = 10;
const POLL_PAUSE_MAX_MS = 15_000;

type Outcome<T> = Pick<Resource<T>, 'data' | 'error' | 'loadedAt'> & { readonly scope?: object };
const EMPTY_OUTCOME: Outcome<never> = { data: undefined, error: undefined, loadedAt: 0 };

/** Runs `load` whenever one of `deps` changes. Its signal is aborted when the result is no longer wanted. */
export function useResource<T>(
  load: ((signal: AbortSignal) => Promise<T>) | undefined,
  deps: readonly unknown[],
  { everyMs, keepsPrevious = false }: ResourceOptions = {},
): Resource<T> {
  const scope = useMemo(() => ({}), deps);
  const [outcome, setOutcome] = useState<Outcome<T>>(EMPTY_OUTCOME);
  const restart = useRef<(() => Promise<void>) | undefined>(undefined);
  const latest = useRef(load);
  latest.current = load;

  useEffect(() => {
    let running = new AbortController();
    const attempt = async (signal: AbortSignal): Promise<void> => {
      let nextMs = everyMs;
      try {
        const startedAt = Date.now();
        const data = await latest.current?.(signal);
        nextMs &&= Math.max(nextMs, Math.min(POLL_PAUSE_FACTOR * (Date.now() - startedAt), POLL_PAUSE_MAX_MS));
        if (!signal.aborted) setOutcome({ data, error: undefined, loadedAt: Date.now(), scope });
      } catch (error) {
        const isRetryable = isTransient(error);
        if (isRetryable) nextMs = Math.max(everyMs ?? 0, RETRY_MS);
        if (!signal.aborted) {
          setOutcome((old) => ({ ...(isRetryable && old.scope === scope ? old : EMPTY_OUTCOME), error, scope }));
        }
      }

      void pause(nextMs, signal).then(() => (signal.aborted ? undefined : attempt(signal)));
    };

    restart.current = () => {
      running.abort();
      running = new AbortController();
      return attempt(running.signal);
    };

    void restart.current();
    return () => {
      running.abort();
      restart.current = undefined;
    };
  }, [scope, everyMs]);

  const reload = useMemo(() => async (): Promise<void> => restart.current?.(), []);
  const isCurrent = outcome.scope === scope;
  const { data, loadedAt } = isCurrent || keepsPrevious ? outcome : EMPTY_OUTCOME;
  return {
    data,
    loadedAt,
    error: isCurrent ? outcome.error : undefined,
    isLoading: !isCurrent && load !== undefined,
    reload,
  };
}

/** Makes a call whenever its request changes. Without a request, it makes none. */
export function useCall<Name extends CallName>(
  name: Name,
  request: PageRequestOf<Name> | undefined,
  options?: ResourceOptions,
): Resource<PageResponseOf<Name>> {
  const load =
    request === undefined
      ? undefined
      : (signal: AbortSignal): Promise<PageResponseOf<Name>> => call(name, request, signal);
  return useResource(load, [name, JSON.stringify(request)], options);
}
