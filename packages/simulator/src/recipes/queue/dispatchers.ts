/**
 * Simulates the job dispatchers that queue workers share. Each runs in a host process, which stands in for a member and
 * sometimes pauses or restarts. A killed worker's stream stays open, as it does when a machine loses power.
 */
import { Store } from '@quorate/api';
import type { TestStore } from '@quorate/member/test-store';
import { dispatchLocally } from '@quorate/queue/dispatch';
import { onAbort } from '@quorate/runtime/on-abort';
import { type DispatchWorker } from '@quorate/store/internal';
import type { ProgramEnvironment } from '../client-processes.js';

/** Mean milliseconds between two faults of the hosts and streams. */
const FAULT_INTERVAL_MS = 400;
const RESTART_CHANCE = 0.1;
const FREEZE_CHANCE = 0.1;
const FREEZE_MS_MAX = 2_000;

interface Host {
  store: TestStore;
  readonly streams: Set<AbortController>;
}

export class SimulatedDispatchers {
  readonly #env: ProgramEnvironment;
  readonly #hosts: readonly Host[];
  readonly #delayMsMax: number;
  /** Fraction of the workers that have a dispatcher of their own. */
  readonly #localDispatcherChance: number;

  constructor(env: ProgramEnvironment) {
    this.#env = env;
    this.#delayMsMax = env.pick([1, 10, 100]);
    // Many runs have a single dispatcher, because a second one would offer the jobs that the first has overlooked.
    this.#localDispatcherChance = env.pick([0, 0, 0.15]);
    this.#hosts = Array.from({ length: env.pick([1, 1, 2, 3]) }, () => ({
      store: env.spawn(),
      streams: new Set(),
    }));
    this.#injectFaults(env.spawn()).catch(env.fail);
  }

  /**
   * Connects a process's workers to the shared dispatchers. Some processes, chosen at random, keep their local
   * dispatcher.
   */
  attach(client: Store): void {
    if (this.#env.random() < this.#localDispatcherChance) return;
    const dispatch = (worker: DispatchWorker, signal: AbortSignal): Promise<void> =>
      this.#stream(client, worker, signal);
    Object.assign(Store.backendOf(client), { dispatch });
  }

  /**
   * The two sides learn of the stream's end at different times, so a worker may reconnect before its host has seen it
   * leave.
   */
  #stream(client: Store, worker: DispatchWorker, signal: AbortSignal): Promise<void> {
    const { store: host, streams } = this.#env.pick(this.#hosts);
    const [stream, served] = [new AbortController(), new AbortController()];
    const [toHost, toClient] = [this.#pipeTo(host, stream.signal), this.#pipeTo(client, stream.signal)];
    const receive: DispatchWorker['receive'] = (response, ask) =>
      toClient(() => worker.receive(response, (request) => toHost(() => ask(request))));

    streams.add(stream);
    toHost(
      () =>
        void dispatchLocally(host, { ...worker, receive }, served.signal).then(() => stream.abort(), this.#env.fail),
    );

    return new Promise((resolve) => {
      const forget = onAbort(signal, () => stream.abort());
      onAbort(stream.signal, () => {
        forget();
        streams.delete(stream);
        this.#afterLatency(host, () => served.abort());
        this.#afterLatency(client, resolve);
      });
    });
  }

  /**
   * Returns one direction of a stream. Its messages keep their order, wait while the receiver is paused, and are lost
   * if it breaks.
   */
  #pipeTo(receiver: Store, broken: AbortSignal): (deliver: () => void) => void {
    const messages: (() => void)[] = [];
    return (deliver) => {
      messages.push(deliver);
      this.#afterLatency(receiver, () => {
        if (!broken.aborted) messages.shift()?.();
      });
    };
  }

  #afterLatency(store: Store, run: () => void): void {
    const { sleep, random, fail } = this.#env;
    sleep(store, random() * this.#delayMsMax)
      .then(run)
      .catch(fail);
  }

  async #injectFaults(own: Store): Promise<void> {
    const env = this.#env;
    while (!env.isOver) {
      const host = env.pick(this.#hosts);
      const { store, streams } = host;
      if (env.random() < RESTART_CHANCE) {
        store.crash();
        host.store = env.spawn();
        for (const stream of streams) stream.abort();
      } else if (env.random() < FREEZE_CHANCE) {
        store.pause();
        own.clock.after(env.random() * FREEZE_MS_MAX, () => store.resume());
      } else if (streams.size > 0) env.pick([...streams]).abort();

      await env.sleep(own, env.random() * 2 * FAULT_INTERVAL_MS);
    }
  }
}
