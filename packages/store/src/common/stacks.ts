/**
 * Adds the caller's frames to the stack trace of a rejection. Most errors are made in a callback of a socket, a timer
 * or a member's main loop, whose stack has no frame of the application.
 *
 * V8 can name the async functions that await a promise while a handler of that promise runs. The stack is therefore
 * captured only once a call has failed.
 */
import { invalid, STORE_CLOSED, StoreError } from './errors.js';
import { tagOf } from './json.js';

/** The errors already thrown to a caller. One error may fail many calls, such as those of a batch. */
const thrownErrors = new WeakSet<StoreError>();

/**
 * Returns the error to throw to the caller, or a copy if another caller has it. Call this after an `await`, or in a
 * promise's handler. `mayBeFromCallback` says that the caller's own callback may have thrown the error, which must then
 * come back as the same object.
 */
export function withCallerStack(error: unknown, mayBeFromCallback: boolean = false): unknown {
  if (!(error instanceof StoreError) || (mayBeFromCallback && error === STORE_CLOSED)) return error;
  const isShared = error === STORE_CLOSED || (thrownErrors.has(error) && !mayBeFromCallback);
  thrownErrors.add(error);

  const fresh = new Error(error.message);
  const callers = String(fresh.stack).match(/\n {4}at async .*/g);
  // A program may have replaced the format of stacks.
  if (callers === null || typeof error.stack !== 'string' || error.stack.includes(callers[0])) return error;

  if (!isShared) {
    Reflect.set(error, 'stack', error.stack + callers.join(''));
    return error;
  }

  const { stack: _, ...fields } = Object.getOwnPropertyDescriptors(error);
  Object.defineProperties(Object.setPrototypeOf(fresh, Object.getPrototypeOf(error)), fields);
  fresh.stack = `${error.name}: ${error.message}${callers.join('')}`;
  return fresh;
}

function rethrow(error: unknown): never {
  throw withCallerStack(error);
}

function rethrowSameError(error: unknown): never {
  throw withCallerStack(error, true);
}

function isCallback(value: unknown): boolean {
  return typeof value === 'function';
}

/** The advice for a call that has an argument too many, by the name of the method. */
const ADVICE: Readonly<Record<string, string>> = {
  add: 'jobs have no name, so call add(value, options)',
  txn: 'to run a function, call store.transact()',
  watch: 'iterate the result with for await',
};

/**
 * Makes the promises of a prototype's own methods reject through withCallerStack(). That costs one more promise for
 * each call, so the `hot` methods catch their errors themselves.
 *
 * The other methods also refuse an argument beyond their `length`, so they may have no default or rest parameter.
 */
export function addCallerStacks<Methods extends object>(methods: Methods, ...hot: readonly (keyof Methods)[]): void {
  for (const [name, { value: method }] of Object.entries(Object.getOwnPropertyDescriptors(methods))) {
    if (typeof method !== 'function' || name === 'constructor' || hot.includes(name as keyof Methods)) continue;
    // The package's build turns a private method #name into $name.
    if (name.startsWith('$')) continue;
    const { length } = method;
    function traced(this: unknown, ...given: unknown[]): unknown {
      if (given.length > length && given.slice(length).some((one) => one !== undefined)) {
        const error = extraArgumentError(name, length);
        if (tagOf(method) === 'AsyncFunction') return Promise.reject(error);
        throw error;
      }
      const result: unknown = method.apply(this, given);
      return result instanceof Promise ? result.catch(given.some(isCallback) ? rethrowSameError : rethrow) : result;
    }
    Object.defineProperties(traced, { name: { value: name }, length: { value: length } });
    Object.defineProperty(methods, name, { value: traced });
  }
}

function extraArgumentError(method: string, count: number): StoreError {
  const most = ['no argument', 'at most one argument'][count] ?? `at most ${count} arguments`;
  return invalid(`${method}() takes ${most}${Object.hasOwn(ADVICE, method) ? `; ${ADVICE[method]}` : ''}`);
}
