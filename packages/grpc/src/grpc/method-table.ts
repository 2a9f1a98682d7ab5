/** The methods of a server, by path. */
import type { ServerStreamHandler, StreamHandler, UnaryHandler } from './api.js';

export type MethodEntry =
  | { readonly kind: 'unary'; readonly handler: UnaryHandler }
  | { readonly kind: 'serverStream'; readonly handler: ServerStreamHandler }
  | { readonly kind: 'stream'; readonly handler: StreamHandler };

const PATH = /^\/[^/]+(\/[^/]+)+$/;

export class MethodTable {
  readonly #methods = new Map<string, MethodEntry>();
  readonly #encoded = new Map<string, MethodEntry>();
  readonly #services = new Set<string>();

  add(path: string, entry: MethodEntry): void {
    if (!PATH.test(path)) throw new TypeError(`invalid method path "${path}": expected /package.Service/Method`);
    if (this.#methods.has(path)) throw new TypeError(`${path} is already registered`);
    this.#methods.set(path, entry);
    this.#services.add(path.slice(1, path.lastIndexOf('/')));
  }

  /** Adds the handler of a method's calls with the given `grpc-encoding`. */
  addEncoded(path: string, encoding: string, entry: MethodEntry): void {
    this.#encoded.set(`${path} ${encoding}`, entry);
  }

  findEncoded(path: string, encoding: string | undefined): MethodEntry | undefined {
    return encoding === undefined ? undefined : this.#encoded.get(`${path} ${encoding}`);
  }

  find(path: string): MethodEntry | undefined {
    return this.#methods.get(path);
  }

  hasService(name: string): boolean {
    return this.#services.has(name);
  }
}
