/** Calls the web page's API over HTTP, on a server in this process whose member has no Raft and no disk. */

import assert from 'node:assert/strict';
import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';
import type { RequestOptions } from 'node:https';
import { text } from 'node:stream/consumers';
import type { TestContext } from 'node:test';
import { type MemberStore, openStandalone } from '@quorate/member';
import { createLog, parseConfig } from '@quorate/server';
import { toStoredName } from '@quorate/server/internal';
import { startServer } from '@quorate/server/running';
import { sendRequest } from '../processes/http-call.js';
import { CHEAP_HASH, PASSWORD } from './auth-server.js';
import type { AnyJson } from './server.js';

export interface PageResponse {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  /** Parsed if it is JSON. */
  readonly body: AnyJson;
}

export interface PageStream {
  /**
   * Resolves with the next message. The last message of a failed stream is `{ error }`, and undefined follows the last.
   */
  next(): Promise<AnyJson>;
  close(): void;
}

export class PageClient {
  /** The page's address, with its final slash. */
  readonly url: string;
  readonly #headers: Readonly<Record<string, string>>;
  readonly #tls: RequestOptions;

  constructor(url: string, headers: Readonly<Record<string, string>> = {}, tls: RequestOptions = {}) {
    this.url = url;
    this.#headers = { 'quorate-ui': '1', 'content-type': 'application/json', ...headers };
    this.#tls = tls;
  }

  /** Returns a client that also sends these headers. An empty value removes a header. */
  with(headers: Readonly<Record<string, string>>): PageClient {
    return new PageClient(this.url, { ...this.#headers, ...headers }, this.#tls);
  }

  async logIn(name: string, password: string = PASSWORD): Promise<PageClient> {
    return this.with({ authorization: `Bearer ${(await this.call('login', { name, password })).token}` });
  }

  /** Resolves with the response of a call that must succeed. */
  async call(name: string, given: unknown = {}): Promise<AnyJson> {
    const { status, body } = await this.send(name, given);
    assert.equal(status, 200, `${name}: ${JSON.stringify(body)}`);
    return body;
  }

  /** Resolves with the status and the code of a call's error, such as `403 permission-denied`, or with `200`. */
  async outcome(name: string, given: unknown = {}): Promise<string> {
    const { status, body } = await this.send(name, given);
    return `${status} ${body.error?.code ?? ''}`.trim();
  }

  send(name: string, given: unknown = {}): Promise<PageResponse> {
    return this.fetch('POST', `api/1/${name}`, JSON.stringify(given));
  }

  async fetch(method: string, path: string, content?: string): Promise<PageResponse> {
    const response = await this.open(method, path, content);
    const { statusCode: status = 0, headers } = response;
    const body = await text(response);
    const isJson = body !== '' && headers['content-type']?.startsWith('application/json') === true;
    return { status, headers, body: isJson ? JSON.parse(body) : body };
  }

  async stream(name: string, given: unknown = {}): Promise<PageStream> {
    const response = await this.open('POST', `api/1/${name}`, JSON.stringify(given));
    if (response.statusCode !== 200) assert.fail(`${name}: ${await text(response)}`);
    const messages = messagesOf(response);
    return { next: async () => (await messages.next()).value, close: () => void response.destroy() };
  }

  /** Resolves with a response whose body is still unread. */
  open(method: string, path: string, content?: string): Promise<IncomingMessage> {
    const headers = Object.fromEntries(Object.entries(this.#headers).filter(([, value]) => value !== ''));
    return sendRequest(new URL(path, this.url), { method, headers, ...this.#tls }, content);
  }
}

async function* messagesOf(response: IncomingMessage): AsyncGenerator<AnyJson> {
  let rest = '';
  for await (const chunk of response.setEncoding('utf8')) {
    const lines = (rest + (chunk as string)).split('\n');
    rest = lines.pop() ?? '';
    for (const line of lines) if (line.startsWith('data: ')) yield JSON.parse(line.slice('data: '.length));
  }
}

/** The key prefixes of a user, and the access to each. */
export type PrefixGrants = Readonly<Record<string, 'read' | 'write' | 'readwrite'>>;

/** Adds root and the given users, each with PASSWORD and a role of the same name, and enables authentication. */
export async function addUsers(store: MemberStore, users: Readonly<Record<string, PrefixGrants>> = {}): Promise<void> {
  for (const [user, grants] of Object.entries<PrefixGrants>({ root: {}, ...users })) {
    const operation = { kind: 'auth', change: 'add-user', user: toStoredName(user), passwordHash: CHEAP_HASH } as const;
    await new Promise((resolve) => store.executor.execute({ operation, limits: undefined }, resolve));
    await store.auth.addRole(user);
    for (const [prefix, access] of Object.entries(grants)) await store.auth.grantPermission(user, access, { prefix });
    await store.auth.grantRole(user, user);
  }
  await store.auth.enable();
}

export interface RunningPage {
  /** The embedded member, with full permissions. */
  readonly store: MemberStore;
  /** The server's host:port. */
  readonly address: string;
  /** A client that has not logged in. */
  readonly page: PageClient;
  readonly close: () => Promise<void>;
}

/** Starts a server with these settings, and with users if any are given. The test fails if the server logs an error. */
export async function runPage(
  t: TestContext,
  { env = {}, users }: { readonly env?: Record<string, string>; readonly users?: Record<string, PrefixGrants> } = {},
): Promise<RunningPage> {
  const parsed = parseConfig({
    flags: {},
    readFile: () => undefined,
    env: { SERVER_ADDRESS: '127.0.0.1:0', SERVICE_DEBUG: 'true', ...env },
  });
  assert.ok(parsed.ok, JSON.stringify(parsed));

  const errors: unknown[] = [];
  const log = createLog({ level: 'silent', format: 'json' });
  log.error = (...given: unknown[]) => void errors.push(given);
  const server = await startServer(parsed.config, {
    log,
    openMember: () => assert.fail('SERVICE_DEBUG is set'),
    openStandalone: async (options) => openStandalone(options),
  });
  t.after(async () => {
    await server.close();
    assert.deepEqual(errors, []);
  });

  const store = server.member as MemberStore;
  if (users !== undefined) await addUsers(store, users);
  const address = server.address.replace('0.0.0.0', '127.0.0.1');
  return { store, address, page: new PageClient(`http://${address}/ui/`), close: () => server.close() };
}
