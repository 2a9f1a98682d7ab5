/**
 * Serves the web page under any path: its files, and its calls below `api/1/`. A member's port, an application's
 * router, `quorate ui` and the playground all use this handler. They differ in the Responder that executes the calls.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { ForeignListener } from '../../http/early-responses.js';
import { OwnHosts } from '../../http/own-hosts.js';
import { limitUnreadBody } from '../../http/request-body.js';
import { reservationOf } from '../../http/reservations.js';
import type { AnyCallTable, BaseCallContext, PageCall } from '../common/call.js';
import { CallError } from '../common/errors.js';
import { PageExchange, STALLED_MS, STOPPING } from './exchange.js';
import { sendFile, sendText } from './files.js';
import { crossOriginReason, mayBeDnsRebinding } from './origin.js';

const API_PREFIX = '/api/1/';
const TIMEOUT_MS = 30_000;
const KIBIBYTE = 1024;

/** Maximum body size for each kind of call. The limit for writes fits etcd's largest value in base64. */
export const BODY_BYTES_MAX: Readonly<Record<PageCall['kind'], number>> = {
  read: 256 * KIBIBYTE,
  stream: 256 * KIBIBYTE,
  write: 4096 * KIBIBYTE,
};

/** Returns the kind whose limits apply. A read with a very long key counts as a write, since few writes run at once. */
export function limitsOf(kind: PageCall['kind'], { incoming }: PageExchange): PageCall['kind'] {
  return kind === 'read' && Number(incoming.headers['content-length']) > BODY_BYTES_MAX.read ? 'write' : kind;
}

/** Executes a call and responds, or throws. */
export type Responder = (name: string, exchange: PageExchange) => Promise<void>;

export interface PageHandlerOptions {
  readonly responder: Responder;
  /** Origins that may show the page in a frame. Default: none. */
  readonly frameAncestors?: readonly string[] | undefined;
  /** The host names that are served without TLS. Default: IP addresses and local names. */
  readonly hosts?: OwnHosts;
  /** The name of the setting that lists further host names, for the error. */
  readonly hostsSetting?: string;
  /** Timeout for non-streaming calls, in milliseconds. Default: 30,000. */
  readonly timeoutMs?: number | undefined;
  readonly onForeign?: ForeignListener | undefined;
  readonly onFault: (error: unknown) => void;
}

export class PageHandler {
  readonly #options: PageHandlerOptions;
  readonly #hosts: OwnHosts;
  readonly #exchanges = new Set<PageExchange>();
  #isClosed = false;

  constructor(options: PageHandlerOptions) {
    this.#options = options;
    this.#hosts = options.hosts ?? new OwnHosts(undefined, () => []);
  }

  /** `base` is the path under which the page is served, without a final slash. `url` must begin with it. */
  handle(incoming: IncomingMessage, outgoing: ServerResponse, base: string, url: string = incoming.url ?? ''): void {
    const { frameAncestors = [], onFault } = this.#options;
    const [path = ''] = url.slice(base.length).split('?', 1);
    outgoing.once('finish', () => limitUnreadBody(incoming, STALLED_MS));
    if (path === '') {
      // Redirect to a relative URL, like all of the page's URLs, because a proxy may have stripped a path prefix.
      sendText(outgoing, 302, 'Found', { location: `./${base.slice(base.lastIndexOf('/') + 1)}/` });
    } else if (path.startsWith(API_PREFIX)) void this.#call(path.slice(API_PREFIX.length), incoming, outgoing);
    else {
      sendFile(incoming, outgoing, path.slice(1) || 'index.html', frameAncestors).catch((error: unknown) => {
        onFault(error);
        outgoing.destroy();
      });
    }
  }

  /** Ends the streams and reads, and refuses further calls. Writes in progress may finish. */
  close(): void {
    this.#isClosed = true;
    for (const exchange of this.#exchanges) if (!exchange.isWriting) exchange.fail(STOPPING);
  }

  async #call(name: string, incoming: IncomingMessage, outgoing: ServerResponse): Promise<void> {
    const { responder, timeoutMs = TIMEOUT_MS, hostsSetting, onForeign, onFault } = this.#options;
    const exchange = new PageExchange(incoming, outgoing, timeoutMs, onFault);
    this.#exchanges.add(exchange);
    void exchange.closed.then(() => this.#exchanges.delete(exchange));

    const unpin = reservationOf(incoming)?.pin();
    try {
      if (mayBeDnsRebinding(incoming, this.#hosts)) {
        const { host = '' } = incoming.headers;
        onForeign?.(incoming, 'Host', host);
        const advice = hostsSetting === undefined ? '' : `: ${hostsSetting} does not list it`;
        const shown = JSON.stringify(host.slice(0, 253));
        throw new CallError(421, 'foreign-host', `host ${shown} is not allowed${advice}`);
      }

      const reason = crossOriginReason(incoming.headers);
      if (reason !== undefined) {
        onForeign?.(incoming, 'Origin', incoming.headers.origin ?? '');
        throw new CallError(403, 'foreign-origin', reason);
      }

      if (incoming.method !== 'POST') {
        outgoing.setHeader('allow', 'POST');
        throw new CallError(405, 'method-not-allowed', 'method not allowed: use POST');
      }
      if (this.#isClosed) {
        outgoing.setHeader('connection', 'close');
        throw STOPPING;
      }

      await responder(name, exchange);
    } catch (error) {
      exchange.fail(error);
    } finally {
      unpin?.();
    }
  }
}

/** Runs a call with its arguments, and responds. `reauthorize` throws if the caller may no longer get a response. */
export async function execute<Context>(
  call: PageCall<unknown, unknown, Context>,
  body: unknown,
  context: Context,
  exchange: PageExchange,
  reauthorize: () => void = () => {},
): Promise<void> {
  exchange.signal.throwIfAborted();
  exchange.isWriting = call.kind === 'write';

  if (call.kind === 'stream') {
    await exchange.stream(async (send) => {
      await call.run(body, context, (message) => send(`data: ${JSON.stringify(message)}\n\n`));
    }, reauthorize);
    return;
  }

  const response = await call.run(body, context, async () => {});
  // A write is not authorized again, because it may have ended its own caller's login.
  if (call.kind === 'read') reauthorize();
  exchange.respond(response);
}

/** Adds calls that need no member, such as the playground's. Everybody who reaches the handler may call them. */
export function withLocalCalls(table: AnyCallTable<BaseCallContext>, others: Responder): Responder {
  return async (name, exchange) => {
    const call = Object.hasOwn(table, name) ? table[name] : undefined;
    if (call === undefined) await others(name, exchange);
    else await execute(call, (await exchange.body(BODY_BYTES_MAX[call.kind]))(), { signal: exchange.signal }, exchange);
  };
}
