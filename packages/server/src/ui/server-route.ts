/**
 * Routes the requests for the web page on a server's client ports. The page's code is loaded at the first such request.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { PageHandler } from './http/handler.js';
import type { ServerPageDependencies } from './server-page.js';

const BASE = '/ui';
const PAGE = /^\/ui(?:[/?]|$)/;
const ROOT = /^\/(?:\?|$)/;

export class PageRoute {
  readonly #parts: ServerPageDependencies;
  #handler: Promise<PageHandler> | undefined;
  #isClosed = false;

  constructor(parts: ServerPageDependencies) {
    this.#parts = parts;
  }

  /** Returns false for a request that is not the page's. */
  take(incoming: IncomingMessage, outgoing: ServerResponse): boolean {
    const { url = '', method, headers } = incoming;
    if (this.#parts.config.ui === 'off') return false;
    if ((method === 'GET' || method === 'HEAD') && ROOT.test(url) && headers.accept?.includes('text/html') === true) {
      outgoing.writeHead(302, { location: `${BASE}/`, vary: 'accept', connection: 'close' }).end();
      return true;
    }

    if (!PAGE.test(url)) return false;
    if (headers.expect !== undefined) outgoing.writeContinue();

    this.#handler ??= import('./server-page.js').then(({ serverPage }) => serverPage(this.#parts));
    this.#handler
      .then((handler) => {
        if (this.#isClosed) handler.close();
        handler.handle(incoming, outgoing, BASE);
      })
      .catch((error: unknown) => {
        this.#parts.onFault(error);
        outgoing.destroy();
      });
    return true;
  }

  /** Ends the page's streams, which would keep the server from stopping. */
  close(): void {
    this.#isClosed = true;
    this.#handler?.then(
      (handler) => handler.close(),
      () => {},
    );
  }
}
