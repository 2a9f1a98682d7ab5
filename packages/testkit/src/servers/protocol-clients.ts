/**
 * Sends a request from servers/permission-table.ts over gRPC, the JSON gateway or the HTTP API at /key. For a stream,
 * returns only the first message.
 */

import type { IncomingMessage } from 'node:http';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import type { TestContext } from 'node:test';
import { Client, credentials, type StatusObject, status } from '@grpc/grpc-js';
import type { WatchResponse } from '@quorate/proto';
import { CONDITION_TIMEOUT_MS } from '../index.js';
import { sendRequest } from '../processes/http-call.js';
import type { PermissionRow, RouteCall } from './permission-table.js';
import { type AnyJson, metadataOf } from './server.js';

export interface TestLogin {
  /** host:port of the server. */
  readonly address: string;
  readonly token?: string;
  /** The client certificate, its key and the server's CA, in PEM. */
  readonly tls?: { readonly ca: string; readonly cert: string; readonly key: string };
}

/**
 * Calls each of a server's APIs as one caller. Calls to etcd's API return `ok`, or the gRPC status name and message.
 */
export class ProtocolClients {
  readonly #login: TestLogin;
  readonly #client: Client;

  constructor(t: TestContext, login: TestLogin) {
    const { address, tls } = login;
    this.#login = login;
    const secure = tls && credentials.createSsl(Buffer.from(tls.ca), Buffer.from(tls.key), Buffer.from(tls.cert));
    // Override the server name with `localhost`, because TLS does not allow an IP address there.
    const options = tls && { 'grpc.ssl_target_name_override': 'localhost' };
    this.#client = new Client(address, secure ?? credentials.createInsecure(), options);
    t.after(() => this.#client.close());
  }

  grpc({ method, request }: PermissionRow): Promise<string> {
    const { token } = this.#login;
    // Use a bidirectional stream for every kind of call. In gRPC's wire format, unary and streaming calls look the
    // same.
    const stream = this.#client.makeBidiStreamRequest(
      method.path,
      (message: object) => Buffer.from(method.request.encode(message)),
      (message) => method.response.decode(message),
      metadataOf(token ? { token } : {}),
      { deadline: Date.now() + CONDITION_TIMEOUT_MS },
    );
    stream.write(request);
    if (method.kind !== 'duplex') stream.end();

    return new Promise((resolve) => {
      stream.on('error', ({ code, details }: StatusObject) => resolve(`${status[code]} ${details}`));
      stream.on('end', () => resolve('no response'));
      stream.on('data', ({ cancelReason }: Partial<WatchResponse>) => {
        resolve(cancelReason || 'ok');
        if (method.kind !== 'unary') stream.cancel();
      });
    });
  }

  async gateway({ method, request }: PermissionRow): Promise<string> {
    const response = await this.#send(['POST', method.httpPaths[0] ?? '', method.request.toJson(request)]);
    const body: AnyJson = JSON.parse(await (method.kind === 'unary' ? text(response) : firstLine(response)));
    const { code, message } = typeof body.error === 'object' ? body.error : body;
    return message === undefined ? (body.result?.cancel_reason ?? 'ok') : `${status[code]} ${message}`;
  }

  /** Returns the HTTP status. */
  async keyApi(call: RouteCall): Promise<number> {
    const response = await this.#send(call);
    await text(response);
    return response.statusCode ?? 0;
  }

  #send([method, path, body]: RouteCall): Promise<IncomingMessage> {
    const { address, token, tls } = this.#login;
    const options = { ...tls, method, headers: token ? { authorization: token } : {} };
    const content = typeof body === 'string' ? body : JSON.stringify(body);
    return sendRequest(`${tls ? 'https' : 'http'}://${address}${path}`, options, content);
  }
}

async function firstLine(response: IncomingMessage): Promise<string> {
  const lines = createInterface({ input: response }).on('error', () => {});
  const first = await lines[Symbol.asyncIterator]().next();
  response.destroy();
  return String(first.value);
}
