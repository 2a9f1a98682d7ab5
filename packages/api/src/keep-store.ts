/** Keeps an application's one store and its background tasks, across reloads of the application's modules. */

import { onAbort } from '@quorate/runtime/on-abort';
import { checks } from '@quorate/store/arguments/store-checks';
import { type CloseOptions, DRAIN_TIMEOUT_MS } from '@quorate/store/basic-store';
import { pause, systemClock } from '@quorate/store/common/clock';
import { invalid, STORE_CLOSED, StoreError } from '@quorate/store/common/errors';
import { restartOnFailure, untilAborted } from '@quorate/store/common/restarts';
import { fileLossOf, hasStoppedByItself, KEPT_STORE } from '@quorate/store/stops';
import { checkStore } from './check-store.js';
import type { Store } from './store.js';

/**
 * Background tasks by name, such as workers and schedules. Each must end when its `signal` is aborted. A task that
 * resolves is done until the store opens again. A task that fails starts again, after a pause of 1 to 30 seconds.
 */
export type KeptTasks<Kept extends Store = Store, Name extends string = string> = Readonly<
  // With `unknown`, the compiler would find a cycle of types in a handler that returns a result of the kept store.
  // oxlint-disable-next-line typescript/no-explicit-any -- `void` would make linters object to the task's promise
  Record<Name, (store: Kept, signal: AbortSignal) => any>
>;

/** The function that keepStore() returns. An adapter takes this function in place of a store. */
export interface KeptStore<Kept extends Store = Store, Name extends string = string> {
  /** Returns the store, and opens it if necessary. After a failure, the next call tries again. */
  (): Promise<Kept>;
  /**
   * Opens the store and starts the tasks with these names, by default all, in the background. Failures become warnings.
   * A further call starts only those of its tasks that have not been started.
   */
  start(this: void, names?: readonly Name[]): void;
  /**
   * Lets running jobs finish, ends the tasks, and closes the store. If start() was called, later calls for the store
   * reject until the next start(). Safe to call twice.
   */
  readonly close: (options?: CloseOptions) => Promise<void>;
}

/** Key of a global with the keepers by name. A framework may load this module several times too. */
const KEEPERS = Symbol.for('quorate.keepers');
const TASK_PAUSE_MS_MAX = 30_000;
/** Longest pause between attempts to open the store. It is short, because all tasks wait for the store. */
const OPEN_PAUSE_MS_MAX = 5_000;

/**
 * Returns a function that gives every module of a process the same store. `open` runs at the first use, and again after
 * the store has stopped by itself, unless its data directory was lost. The `tasks` run from start() to close().
 *
 * A later call with the same `name` keeps an open store, and replaces `open` and any `tasks` that it is given. Running
 * tasks then restart with the new code, unless `NODE_ENV` is `production`.
 */
export function keepStore<Kept extends Store, Name extends string = string>(
  name: string,
  open: () => Kept | PromiseLike<Kept>,
  tasks?: KeptTasks<Kept, Name>,
): KeptStore<Kept, Name> {
  checks.name('name', name);
  checks.callback()('open', open);
  if (tasks !== undefined && (typeof tasks !== 'object' || tasks === null || Array.isArray(tasks))) {
    throw invalid('tasks must be an object of functions, such as { mail: (store, signal) => ... }');
  }
  for (const [key, task] of Object.entries(tasks ?? {})) checks.callback()(`tasks.${key}`, task);

  const keepers = ((globalThis as { [KEEPERS]?: Map<string, Keeper> })[KEEPERS] ??= new Map<string, Keeper>());
  const keeper = keepers.get(name) ?? new Keeper(name);
  keepers.set(name, keeper);
  keeper.load(open, tasks as KeptTasks | undefined);

  return Object.assign(() => keeper.get() as Promise<Kept>, {
    // Fastify and Mocha pass a callback to a hook that declares a parameter. A rest parameter does not count as one.
    start: (...[names]: [names?: readonly Name[] | undefined]) => keeper.start(names),
    close: (options?: CloseOptions) => keeper.close(options?.timeoutMs),
    [KEPT_STORE]: true,
  });
}

class Keeper {
  readonly #label: string;
  #open: (() => unknown) | undefined;
  #tasks: KeptTasks = {};
  #store: Promise<Store> | undefined;
  /** The store that has stopped by itself, until another takes its place. */
  #stopped: Store | undefined;
  #closing: Promise<void> | undefined;
  /** Created by start(), and aborted by close(). */
  #started: AbortController | undefined;
  /** The names that start() has been given since the last close(). */
  #chosen: readonly string[] | 'all' = [];
  /** Starts the chosen tasks that do not run yet on the open store. */
  #startChosen: (() => void) | undefined;
  /** Aborted when newer code replaces the running tasks. */
  #replaced = new AbortController();

  constructor(name: string) {
    this.#label = `keepStore(${JSON.stringify(name)})`;
  }

  load(open: () => unknown, tasks: KeptTasks | undefined): void {
    this.#open = open;
    this.#tasks = tasks ?? this.#tasks;
    // `next start` loads a module again for its first page. The code is the same, and a restart would cut off a job.
    if (globalThis.process?.env['NODE_ENV'] === 'production') return;

    // A test gets a new store, although the previous test has called start() and close().
    if (this.#started?.signal.aborted) this.#started = undefined;
    if (this.#started !== undefined && tasks !== undefined) this.#runTasks(this.#started.signal);
  }

  /** During close(), this still returns the store, because the jobs that are finishing need it. */
  get(): Promise<Store> {
    if (this.#store === undefined && this.#started?.signal.aborted) return Promise.reject(STORE_CLOSED);
    return (this.#store ??= this.#openStore().catch((error: unknown) => {
      this.#store = undefined;
      throw error;
    }));
  }

  start(given: readonly string[] | undefined): void {
    const names = checks.optional(checks.listOf(checks.text, 'a list of names of tasks'))('names', given);
    const unknown = names?.find((name) => !Object.hasOwn(this.#tasks, name));
    if (unknown !== undefined) {
      throw checks.unknownName(`${this.#label} has no task`, unknown, Object.keys(this.#tasks));
    }

    const isStarted = this.#started?.signal.aborted === false;
    const earlier = isStarted ? this.#chosen : [];
    this.#chosen = names === undefined || earlier === 'all' ? 'all' : [...new Set([...earlier, ...names])];
    if (isStarted) return this.#startChosen?.();
    this.#started = new AbortController();
    this.#runTasks(this.#started.signal);
  }

  async close(timeoutMs?: number): Promise<void> {
    checks.optional(checks.milliseconds(0))('timeoutMs', timeoutMs);
    this.#started?.abort();
    const closing = (this.#closing ??= this.#closeStore(timeoutMs).finally(() => (this.#closing = undefined)));

    // A new member may wait for its peers for ever. If it opens after the timeout, it is still closed.
    const opened = new AbortController();
    void Promise.allSettled([this.#store]).then(() => opened.abort());
    await pause(systemClock, timeoutMs ?? DRAIN_TIMEOUT_MS, opened.signal);
    if (opened.signal.aborted) await closing;
    else closing.catch(() => {});
  }

  async #closeStore(timeoutMs: number | undefined): Promise<void> {
    const store = await this.#store?.catch(() => undefined);
    await store?.close({ timeoutMs }).finally(() => (this.#store = undefined));
    await this.#stopped?.close();
  }

  async #openStore(): Promise<Store> {
    // A member that has stopped holds its directory's lock for a moment longer.
    const stopped = this.#stopped;
    await stopped?.close();

    // A directory that was moved or removed would open as an empty store.
    const loss = stopped && fileLossOf(stopped);
    if (loss !== undefined) {
      const message = `${this.#label} has lost its files, and will not open empty: ${loss.message}`;
      throw new StoreError('stopped', 'rejected', message);
    }

    const store = checkStore(`the result of the function given to ${this.#label}`, await this.#open?.());
    this.#stopped = undefined;

    onAbort(store.draining, () => {
      if (hasStoppedByItself(store)) {
        this.#stopped = store;
        this.#store = undefined;
      } else if (this.#closing === undefined) {
        // The program has called the store's own close(), and gets any error there.
        this.close().catch(() => {});
      }
    });
    return store;
  }

  #runTasks(started: AbortSignal): void {
    this.#replaced.abort();
    const { signal: replaced } = (this.#replaced = new AbortController());

    const runOnStore = async (wanted: AbortSignal): Promise<void> => {
      await this.#closing;
      const store = wanted.aborted ? undefined : await this.get();
      if (store === undefined || wanted.aborted) return;

      const waiting = new Map(Object.entries(this.#tasks));
      this.#startChosen = () => {
        for (const [name, task] of waiting) {
          if (wanted.aborted || (this.#chosen !== 'all' && !this.#chosen.includes(name))) continue;
          waiting.delete(name);
          const what = `the task ${JSON.stringify(name)} of ${this.#label}`;
          // close() drains the jobs before it aborts `closing`. An earlier abort would interrupt a schedule's run.
          void restartOnFailure(what, store.clock, TASK_PAUSE_MS_MAX, [replaced, store.closing], async (signal) => {
            if (store.draining.aborted) return;
            await store.task(Promise.resolve(task(store, signal)));
            // A task may resolve and leave a subscription behind, which needs its signal to stay connected.
            await untilAborted(signal);
          });
        }
      };
      this.#startChosen();
      await untilAborted(wanted, store.closed);
      throw store.closed.reason;
    };
    void restartOnFailure(
      `the store of ${this.#label}`,
      systemClock,
      OPEN_PAUSE_MS_MAX,
      [replaced, started],
      runOnStore,
    );
  }
}
