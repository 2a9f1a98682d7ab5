/** Finds messages and methods by their names and paths. */
import type { Codec } from './codec/codec.js';
import type { Method } from './codec/method.js';
import * as messages from './messages/messages.generated.js';
import { SERVICES } from './messages/services.generated.js';

/** Every message's codec, by the message's full name. */
export const CODECS: ReadonlyMap<string, Codec<unknown>> = new Map(
  (Object.values(messages) as Codec<unknown>[]).map((codec) => [codec.name, codec]),
);

/** Returns the codec of the message with this full name. */
export function codecOf<Name extends keyof messages.MessageTypes>(name: Name): Codec<messages.MessageTypes[Name]> {
  const codec = CODECS.get(name);
  if (codec === undefined) throw new RangeError(`unknown message type ${name}`);
  return codec as Codec<messages.MessageTypes[Name]>;
}

/** A method with unknown request and response types. */
export type AnyMethod = Method<unknown, unknown>;

/** The decoded request of a method: `RequestOf<Services['etcdserverpb.KV']['Range']>` is RangeRequest. */
export type RequestOf<M> = M extends Method<infer Request, infer _> ? Request : never;

/** The decoded response of a method. */
export type ResponseOf<M> = M extends Method<infer _, infer Response> ? Response : never;

const ALL_METHODS = Object.values(SERVICES).flatMap((service) => Object.values<unknown>(service) as AnyMethod[]);

/** All methods, indexed by gRPC path. */
export const METHODS_BY_PATH: ReadonlyMap<string, AnyMethod> = new Map(
  ALL_METHODS.map((method) => [method.path, method]),
);

/** The JSON gateway's methods, indexed by HTTP path. A method may have several paths. */
export const METHODS_BY_HTTP_PATH: ReadonlyMap<string, AnyMethod> = new Map(
  ALL_METHODS.flatMap((method) => method.httpPaths.map((path) => [path, method] as const)),
);
