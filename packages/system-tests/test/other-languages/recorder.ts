/** Sends requests, and records each body with the schema that the OpenAPI description has for it. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { ROOT } from './python.js';

interface Body {
  readonly content?: Readonly<Record<string, { readonly schema: object }>>;
}

interface Operation {
  readonly parameters?: readonly { readonly name: string }[];
  readonly requestBody?: Body;
  readonly responses: Readonly<Record<string, Body>>;
}

export const FILE: string = path.join(ROOT, 'docs/reference/openapi.json');
const { paths, components } = JSON.parse(readFileSync(FILE, 'utf8')) as {
  paths: Record<string, Record<string, Operation>>;
  components: object;
};

/** The operations by their method and path, such as `GET /key/{key}`. */
export const OPERATIONS: ReadonlyMap<string, Operation> = new Map(
  Object.entries(paths).flatMap(([pattern, methods]) =>
    Object.entries(methods).map(([method, operation]) => [`${method.toUpperCase()} ${pattern}`, operation] as const),
  ),
);

export class Recorder {
  /** The routes that have yet to succeed. */
  readonly untried: Set<string> = new Set(OPERATIONS.keys());
  readonly #bodies: object[] = [];
  readonly #url: string;
  readonly #authorization: string;

  constructor(url: string, authorization: string) {
    this.#url = url;
    this.#authorization = authorization;
  }

  /** Sends a request such as `GET /key/a`, asserts its status, and returns its response's first value. */
  async send(status: number, request: string, body?: object, headers: Record<string, string> = {}): Promise<unknown> {
    const [method = '', target = ''] = request.split(' ');
    const url = new URL(target, this.#url);
    const [route, operation] = operationOf(`${method} ${url.pathname}`);
    for (const name of url.searchParams.keys()) {
      assert.ok(
        operation.parameters?.some((one) => one.name === name),
        `${route} lacks the parameter ${name}`,
      );
    }

    const response = await fetch(url, {
      method,
      headers: { authorization: this.#authorization, ...headers },
      ...(body && { body: JSON.stringify(body) }),
    });
    const texts = target === '/v3/watch' ? await firstTwoLines(response) : [await response.text()];
    assert.equal(response.status, status, `${request}: ${texts[0]}`);

    const described = operation.responses[status] ?? (status >= 400 ? operation.responses['default'] : undefined);
    assert.ok(described, `${route} lacks the status ${status}`);
    if (status === 304) return undefined;

    const type = response.headers.get('content-type')?.split(';')[0] ?? '';
    const [first] = Object.keys(described.content ?? {});
    assert.ok(
      first === type || first === 'text/plain',
      `a generated client would read ${request} ${status} as ${first}`,
    );
    const values = texts.map((text): unknown => (type === 'application/json' ? JSON.parse(text) : text));
    for (const value of values) this.#record(`${request} ${status}`, described, type, value);
    if (response.ok && body) this.#record(request, operation.requestBody, 'application/json', body);
    if (response.ok) this.untried.delete(route);
    return values[0];
  }

  /** Returns the input of validate_bodies.py. */
  toJSON(): object {
    return { components, bodies: this.#bodies };
  }

  #record(name: string, described: Body | undefined, type: string, value: unknown): void {
    const schema = described?.content?.[type]?.schema;
    assert.ok(schema, `${name} lacks the type ${type}`);
    this.#bodies.push({ name, schema, value });
  }
}

function operationOf(request: string): readonly [string, Operation] {
  const found = [...OPERATIONS].find(([route]) => new RegExp(`^${route.replace(/\{\w+\}/, '[^/]+')}$`).test(request));
  assert.ok(found, `${request} is not described`);
  return found;
}

/** A watch never ends. Its first line confirms it, and its second has events. */
async function firstTwoLines(response: Response): Promise<readonly string[]> {
  let text = '';
  for await (const chunk of response.body ?? []) {
    text += Buffer.from(chunk).toString();
    if (text.split('\n').length > 2) break;
  }
  return text.trim().split('\n').slice(0, 2);
}
