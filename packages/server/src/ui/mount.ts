/** The entry point `quorate/ui`: the web page of an embedded member, in an application's own HTTP server. */

import type { IncomingMessage, ServerResponse } from 'node:http';
import type { KeptStore, Store } from '@quorate/api';
import type { Member } from '@quorate/member';
import { checks, isObject, type OptionChecks } from '@quorate/store/arguments';
import { invalid } from '@quorate/store/common';
import { KEPT_STORE } from '@quorate/store/internal';
import { SOCKET_ENDPOINT } from '../common/shared-socket.js';
import { hostList } from '../config/kinds.js';
import { FRAME_ANCESTOR, NAME_COLORS } from '../config/ui-settings.js';
import type { PageOptions } from './mount-options.js';
import type { MountedPage, PageStore } from './mounted-page.js';

export type { PageAccess, PageOptions } from './mount-options.js';

/** A store from `open()`, with or without `shared`, or a function from `keepStore()` that returns one. */
type Embedded =
  | Pick<Member, 'executor' | 'cluster'>
  | (Store & { readonly isHost: boolean })
  | KeptStore<Store & (Pick<Member, 'executor' | 'cluster'> | { readonly isHost: boolean })>;

const matching = (allowed: string, isValid: (text: string) => boolean): ReturnType<typeof checks.listOf<string>> =>
  checks.listOf(
    checks.kind<string>(allowed, (value) => typeof value === 'string' && isValid(value)),
    'a list of strings',
  );

const OPTIONS: OptionChecks<PageOptions<never>> = {
  authorize: checks.callback(),
  readOnly: checks.flag,
  name: checks.name,
  color: checks.oneOf(...NAME_COLORS),
  frameAncestors: matching('an origin, such as https://portal.example.org', (text) => FRAME_ANCESTOR.test(text)),
  hosts: matching('a host name without a port, or *', (text) => hostList.parse(text)?.length === 1),
  onError: checks.callback(),
};

const NO_MEMBER =
  'requires a store from open(). For a store from connect(), visit /ui/ on a member, or run `quorate ui`';

interface Mount<Request> {
  /** `path` is relative to the mount point, and begins with a slash. */
  handle(request: Request, incoming: IncomingMessage, outgoing: ServerResponse, path: string): void;
  close(): void;
}

/** Checks the arguments at once, and loads the page's code at the first request. */
function mount<Request>(
  functionName: string,
  store: Embedded,
  given: PageOptions<Request> | undefined,
): Mount<Request> {
  if (store instanceof Promise) {
    throw invalid(`${functionName} received a promise instead of a store: await open() first`);
  }
  const checked = (found: unknown): PageStore => {
    if (!isPageStore(found)) throw invalid(`${functionName} ${NO_MEMBER}`);
    return found;
  };
  const getStore = typeof store === 'function' && KEPT_STORE in store ? store : undefined;
  let pageStore = getStore === undefined ? checked(store) : undefined;
  const { onError = warn, ...options } = checks.optionsOf(functionName, given, OPTIONS) as PageOptions<Request>;

  let page: Promise<MountedPage<Request>> | undefined;
  const close = (): void => void page?.then((loaded) => loaded.close(), onError);

  async function currentPage(): Promise<MountedPage<Request>> {
    const current = checked(getStore === undefined ? store : await getStore());
    if (current !== pageStore) {
      close();
      [pageStore, page] = [current, undefined];
    }
    page ??= import('./mounted-page.js').then(({ MountedPage }) => new MountedPage(current, options, onError));
    return await page;
  }

  return {
    handle: (request, incoming, outgoing, path) => {
      currentPage()
        .then((loaded) => loaded.handle(request, incoming, outgoing, path))
        .catch((error: unknown) => {
          // The caller is not authorized yet, so only the application learns the cause.
          if (outgoing.headersSent) outgoing.destroy();
          else outgoing.writeHead(503, { 'content-type': 'text/plain' }).end('The store is unavailable');
          onError(error);
        });
    },
    close,
  };
}

function isPageStore(store: unknown): store is PageStore {
  if (!isObject(store)) return false;
  const { executor, cluster } = store as Partial<Member>;
  return SOCKET_ENDPOINT in store || (isObject(executor) && isObject(cluster));
}

function warn(error: unknown): void {
  process.emitWarning(error instanceof Error ? error : String(error));
}

/** Serves the web page as middleware: `app.use('/admin/store', expressPage(store, { authorize }))`. */
export function expressPage<Request extends IncomingMessage = IncomingMessage>(
  store: Embedded,
  options?: PageOptions<Request>,
): (request: Request, response: ServerResponse) => void {
  const page = mount('expressPage()', store, options);
  return (request, response) => page.handle(request, request, response, request.url ?? '/');
}

/** The part of Fastify's request that the plugin needs. */
interface FastifyRequest {
  readonly raw: IncomingMessage;
  readonly headers: IncomingMessage['headers'];
  readonly params: unknown;
}

/** The part of a Fastify instance that the plugin needs. */
interface Fastify<Request> {
  removeAllContentTypeParsers(): unknown;
  addContentTypeParser(
    type: '*',
    parser: (request: unknown, body: unknown, done: (error: null) => void) => void,
  ): unknown;
  addHook(name: 'preClose', hook: () => Promise<void>): unknown;
  all(
    path: string,
    handler: (request: Request, reply: { readonly raw: ServerResponse; hijack(): unknown }) => void,
  ): unknown;
}

/** Serves the web page as a plugin: `app.register(fastifyPage(store, { authorize }), { prefix: '/admin/store' })`. */
export function fastifyPage<Request extends FastifyRequest = FastifyRequest>(
  store: Embedded,
  options?: PageOptions<Request>,
): (instance: unknown) => Promise<void> {
  const page = mount('fastifyPage()', store, options);
  return async (instance) => {
    const app = instance as Fastify<Request>;
    // The page reads its bodies itself, after it has authorized the caller. Fastify confines these parsers to the
    // plugin.
    app.removeAllContentTypeParsers();
    app.addContentTypeParser('*', (_request, _body, done) => done(null));
    app.addHook('preClose', async () => page.close());

    for (const path of ['/', '/*']) {
      app.all(path, (request, reply) => {
        reply.hijack();
        page.handle(request, request.raw, reply.raw, `/${(request.params as { readonly '*'?: string })['*'] ?? ''}`);
      });
    }
  };
}
