/** Async generators that stop promptly when the consumer exits its loop, even in the middle of an await. */

/**
 * Wraps a generator so that its return() first calls the given callback. The callback must interrupt any await in the
 * generator. Otherwise return() would block until the generator's next yield.
 */
export function withReturnHook<Item>(
  generator: AsyncGenerator<Item, void, undefined>,
  left: () => void,
): AsyncGenerator<Item, void, undefined> {
  const leave = generator.return.bind(generator);
  return Object.assign(generator, {
    return: (value: void | PromiseLike<void>) => {
      left();
      return leave(value);
    },
  });
}

/** Creates a generator and passes it a signal that is aborted when the consumer stops iterating. */
export function abortableGenerator<Item>(
  make: (left: AbortSignal) => AsyncGenerator<Item, void, undefined>,
): AsyncGenerator<Item, void, undefined> {
  const left = new AbortController();
  return withReturnHook(make(left.signal), () => left.abort());
}
