/**
 * An S3 endpoint on loopback that can delay, refuse or drop each request. Give each store its own, to fail one alone.
 * It passes the requests on to a real server, or serves them from memory.
 */
import { once } from 'node:events';
import { Agent, createServer, request as forward, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';

export interface S3Request {
  readonly method: 'GET' | 'HEAD' | 'PUT' | 'DELETE' | 'LIST';
  /** The file's name, or a listing's folder, without the bucket's name. */
  readonly name: string;
}

/** `hang` never responds. `lose` carries the request out, and breaks the connection. A number is an HTTP status. */
export type S3Fault = 'hang' | 'lose' | number | undefined;

/** The URL of a real server, or the files of a bucket in memory. */
export type S3Storage = string | Map<string, Buffer>;

interface Reply {
  readonly status: number;
  readonly body: Buffer | string;
}

export class S3Front {
  /** A request waits until the rule has resolved, and still arrives if its sender has given up. */
  rule: (request: S3Request) => S3Fault | Promise<S3Fault> = () => undefined;
  /** Milliseconds that are added to each request. */
  delayMs = 0;
  readonly requests: S3Request[] = [];
  readonly #storage: S3Storage;
  readonly #agent = new Agent({ keepAlive: true });
  readonly #server = createServer((request, response) => {
    this.#serve(request, response).catch(() => response.destroy());
  });

  private constructor(storage: S3Storage) {
    this.#storage = storage;
  }

  static async start(storage: S3Storage): Promise<S3Front> {
    const front = new S3Front(storage);
    await once(front.#server.listen(0, '127.0.0.1'), 'listening');
    return front;
  }

  get endpoint(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  close(): void {
    this.#server.close();
    this.#server.closeAllConnections();
    this.#agent.destroy();
  }

  async #serve(incoming: IncomingMessage, response: ServerResponse): Promise<void> {
    const body = await buffer(incoming);
    const { pathname, searchParams: query } = new URL(incoming.url ?? '', 'http://front');
    const request: S3Request = query.has('list-type')
      ? { method: 'LIST', name: query.get('prefix') ?? '' }
      : {
          method: incoming.method as S3Request['method'],
          name: decodeURIComponent(pathname).replace(/^\/[^/]+\//, ''),
        };
    this.requests.push(request);

    const fault = await this.rule(request);
    if (fault === 'hang') return;
    if (this.delayMs > 0) await sleep(this.delayMs);
    if (typeof fault === 'number') return void response.writeHead(fault).end(errorBody('SlowDown'));

    const storage = this.#storage;
    const reply =
      typeof storage === 'string'
        ? await this.#forward(storage, incoming, body)
        : fromMemory(storage, request, body, query.get('start-after') ?? '');
    if (fault === 'lose') response.destroy();
    else response.writeHead(reply.status).end(reply.body);
  }

  async #forward(origin: string, { url, method, headers }: IncomingMessage, body: Buffer): Promise<Reply> {
    const sent = forward(origin, { path: url, method, headers, agent: this.#agent }).end(body);
    const [response] = (await once(sent, 'response')) as [IncomingMessage];
    return { status: response.statusCode ?? 500, body: await buffer(response) };
  }
}

function errorBody(code: string): string {
  return `<Error><Code>${code}</Code></Error>`;
}

function fromMemory(files: Map<string, Buffer>, { method, name }: S3Request, body: Buffer, after: string): Reply {
  if (method === 'LIST') {
    const names = [...files.keys()].filter((one) => one.startsWith(name) && one > after).toSorted();
    const items = names.map((one) => `<Contents><Key>${one}</Key><Size>${files.get(one)?.length}</Size></Contents>`);
    return {
      status: 200,
      body: `<ListBucketResult><IsTruncated>false</IsTruncated>${items.join('')}</ListBucketResult>`,
    };
  }

  if (method === 'PUT') files.set(name, body);
  else if (method === 'DELETE') files.delete(name);
  else if (!files.has(name)) return { status: 404, body: errorBody('NoSuchKey') };
  return { status: 200, body: method === 'GET' ? (files.get(name) ?? '') : '' };
}
