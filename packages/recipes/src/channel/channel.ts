/** Publish and subscribe: `store.channel()`. */
import { CALL_OPTION_CHECKS, type CallOptions } from '@quorate/store/arguments/call-options';
import type { OptionChecks } from '@quorate/store/arguments/checks';
import { checks } from '@quorate/store/arguments/store-checks';
import { type Bytes, describeType, isBytes } from '@quorate/store/arguments/values';
import type { Operation } from '@quorate/store/backend/backend';
import { op } from '@quorate/store/backend/operations';
import { observersOf, runOutsideTransactionScope } from '@quorate/store/backend/transaction-scope';
import { BasicStore } from '@quorate/store/basic-store';
import { invalid } from '@quorate/store/common/errors';
import type { JsonInput, JsonOutput } from '@quorate/store/common/json';
import { octets } from '@quorate/store/common/octets';
import { addCallerStacks, withCallerStack } from '@quorate/store/common/stacks';
import { withMarkerKey } from '@quorate/store/writes/once-markers';
import { asJson, asText, type Codec, SchemaCodec } from '../codecs/codecs.js';
import type { Schema } from '../codecs/schema.js';
import { standardSchema } from '../codecs/schema.js';
import { KEY_INFIX, publishingRequest } from './format.js';
import { Publisher } from './publisher.js';
import { ChannelSubscriber, type SubscribeOptions, type Subscription } from './subscriber.js';

const SUBSCRIBE_CHECKS: OptionChecks<SubscribeOptions> = {
  ...CALL_OPTION_CHECKS,
  prefix: checks.flag,
  onGap: checks.callback(),
  onError: checks.callback(),
};

const asOwnBytes: Codec<Bytes, Buffer> = {
  encode: (message) => {
    if (isBytes(message)) return message;
    throw invalid(
      `the message is ${describeType(message)}; expected a string or bytes. For JSON, use channel(name).json()`,
    );
  },
  // A listener that kept a view would keep all messages of that write in memory.
  decode: (bytes) => octets(new Uint8Array(bytes)),
};

function copy(bytes: Bytes): Uint8Array {
  return checks.bytes('the message', bytes);
}

let preparedCount = 0;

/** Sends each message to all current subscribers. `Output` differs from `Input` if a schema transforms the messages. */
export class Channel<Input, Output = Input> {
  static {
    addCallerStacks(Channel.prototype);
  }

  readonly name: string;
  readonly #store: BasicStore;
  readonly #codec: Codec<Input, Output>;

  /** Created by Store.channel(). */
  constructor(store: BasicStore, name: string, codec: Codec<Input, Output>) {
    this.name = checks.name('name', name);
    this.#store = store;
    this.#codec = codec;
  }

  /** Resolves when the message is committed. The calls of one store keep their order, awaited or not. */
  async publish(message: Input, options?: CallOptions): Promise<void> {
    const call = checks.optionsOf('publish', options, CALL_OPTION_CHECKS);
    // An enclosing transact() warns of this call, which each of its attempts would repeat.
    for (const observe of observersOf(BasicStore.backendOf(this.#store))) {
      observe({ success: [op.delete(this.name + KEY_INFIX)] });
    }
    await Publisher.of(this.#store).publish(this.name, this.#encode(message), call);
  }

  /** Returns an operation that publishes the message if its transaction or its job's completion commits. */
  async prepare(message: Input): Promise<Operation> {
    const packet = { name: this.name, id: `p${preparedCount++}`, messages: [await this.#encode(message)] };
    return withMarkerKey(this.name + KEY_INFIX, op.txn([], publishingRequest([packet]).success));
  }

  /**
   * Once this call has resolved, the listener gets every later message once, in the same order as all other
   * subscribers, or `onGap` is called. The next message waits for a promise that the listener returns.
   */
  async subscribe(
    listener: (message: Output, name: string) => unknown,
    options?: SubscribeOptions,
  ): Promise<Subscription> {
    checks.callback()('listener', listener);
    const checked = checks.optionsOf('subscribe', options, SUBSCRIBE_CHECKS);
    const deliver = async (bytes: Uint8Array, name: string, signal: AbortSignal): Promise<void> => {
      const message = await this.#codec.decode(bytes);
      if (!signal.aborted) await listener(message, name);
    };

    try {
      return await runOutsideTransactionScope(() =>
        new ChannelSubscriber(this.#store, this.name, deliver, checked).start(),
      );
    } catch (error) {
      // addCallerStacks() spares errors that a callback may have thrown, but the listener's never arrive here.
      throw withCallerStack(error);
    }
  }

  #encode(message: Input): Uint8Array | Promise<Uint8Array> {
    const encoded = this.#codec.encode(message);
    return encoded instanceof Promise ? encoded.then(copy) : copy(encoded);
  }
}

/** A channel whose messages are bytes. */
export class BytesChannel extends Channel<Bytes, Buffer> {
  readonly #store: BasicStore;

  /** Created by Store.channel(). */
  constructor(store: BasicStore, name: string) {
    super(store, name, asOwnBytes);
    this.#store = store;
  }

  /** Treats the messages as UTF-8 text. */
  text(): Channel<string> {
    return new Channel(this.#store, this.name, asText);
  }

  /** Treats the messages as JSON. `Type` is not checked at run time; use the option `schema` for validation. */
  json<Type = unknown>(): Channel<JsonInput<Type>, JsonOutput<Type>> {
    return new Channel(this.#store, this.name, asJson<Type>());
  }
}

/** Implements Store.channel(). */
export function channel(store: BasicStore, name: string, options: unknown): BytesChannel | Channel<unknown> {
  if (Object(options)['~standard'] !== undefined) {
    throw invalid('pass the schema as an option: channel(name, { schema })');
  }
  const { schema } = checks.optionsOf<{ schema?: Schema }>('channel', options, { schema: standardSchema });
  return schema === undefined ? new BytesChannel(store, name) : new Channel(store, name, new SchemaCodec(schema));
}
