/** Reads a stream of server-sent events, and opens it again whenever it ends. */
import { useEffect, useRef, useState } from 'preact/hooks';
import {
  errorOf,
  isTransient,
  type MessageOf,
  type PageRequestOf,
  post,
  reportUnreachable,
  type StreamName,
} from './calls.js';
import { pause } from './connection.js';

/**
 * Every stream has a message each second, so it counts as down after this many ticks without one. Ticks, unlike a
 * clock, raise no false alarm after the tab was busy or asleep.
 */
const SILENT_TICKS = 7;
const TICK_MS = 500;
/** Milliseconds without data after which a stream is opened again. A paused process leaves its connections open. */
const IDLE_TIMEOUT_MS = 10_000;
const RETRY_FIRST_MS = 250;
const RETRY_MAX_MS = 4000;

async function read(
  name: string,
  request: unknown,
  onMessage: (message: never) => void,
  signal: AbortSignal,
): Promise<void> {
  const controller = new AbortController();
  const end = (): void => controller.abort();
  const onIdleTimeout = (): void => controller.abort(reportUnreachable());
  let watchdog = setTimeout(onIdleTimeout, IDLE_TIMEOUT_MS);
  signal.addEventListener('abort', end, { signal: controller.signal });
  document.addEventListener('visibilitychange', () => document.hidden && end(), { signal: controller.signal });

  try {
    const response = await post(name, request, controller.signal);
    const reader = (response.body as ReadableStream<BufferSource>).pipeThrough(new TextDecoderStream()).getReader();
    for (let rest = ''; ; ) {
      const { done, value } = await reader
        .read()
        .catch(() => Promise.reject(controller.signal.reason ?? reportUnreachable()));
      if (done || signal.aborted) return;

      clearTimeout(watchdog);
      watchdog = setTimeout(onIdleTimeout, IDLE_TIMEOUT_MS);

      const events = (rest + value).split('\n\n');
      rest = events.pop() ?? '';
      for (const event of events.filter((one) => !one.startsWith(':'))) {
        const message: unknown = JSON.parse(event.slice(event.indexOf('data: ') + 'data: '.length));
        if (event.startsWith('event: error')) throw errorOf(message);
        onMessage(message as never);
      }
    }
  } catch (error) {
    if (!(error instanceof DOMException && error.name === 'AbortError')) throw error;
  } finally {
    clearTimeout(watchdog);
    end();
  }
}

/**
 * Keeps a stream open while the component exists and the tab is visible. Without a request, it opens none. `error` says
 * why the stream is down, until its next message.
 */
export function useStream<Name extends StreamName>(
  name: Name,
  request: PageRequestOf<Name> | undefined,
  onMessage: (message: MessageOf<Name>) => void,
): { readonly error: unknown } {
  const [error, setError] = useState<unknown>(undefined);
  const silentTicks = useRef(0);
  const listener = useRef(onMessage);
  listener.current = onMessage;

  useEffect(() => {
    if (request === undefined) return undefined;

    const controller = new AbortController();
    let retryMs = RETRY_FIRST_MS;
    const ticker = setInterval(() => {
      if (!document.hidden && ++silentTicks.current === SILENT_TICKS) {
        setError((old: unknown) => old ?? reportUnreachable());
      }
    }, TICK_MS);
    const receive = (message: MessageOf<Name>): void => {
      silentTicks.current = 0;
      setError(undefined);
      listener.current(message);
    };

    void (async () => {
      while (!controller.signal.aborted) {
        const openedAt = Date.now();
        await read(name, request, receive, controller.signal).catch((failure: unknown) => {
          setError(failure);
          if (!isTransient(failure)) retryMs = RETRY_MAX_MS;
        });
        retryMs = Date.now() - openedAt > RETRY_MAX_MS ? RETRY_FIRST_MS : Math.min(2 * retryMs, RETRY_MAX_MS);
        await pause(retryMs, controller.signal);
      }
    })();
    return () => {
      clearInterval(ticker);
      controller.abort();
    };
  }, [name, JSON.stringify(request)]);

  return { error };
}
