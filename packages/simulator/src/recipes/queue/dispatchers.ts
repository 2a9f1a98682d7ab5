/**
 * Simulates the job dispatchers that queue workers share. Each runs in a host process, which stands in for a member and sometimes pauses or
 * restarts. A killed worker's stream stays open, as it does when a machine loses power.
 */
import { Store } from '@quorate/api';
import { onAbort } from '@quorate/api/common';
import { type Applicant, dispatchHere } from '@quorate/api/internal';
import type { TestStore } from '@quorate/replica/test-store';
import type { ProgramEnvironment } from '../crew.js';

/** Mean milliseconds between two faults of the hosts and streams. */
const FAULT_MS = 400;
const RESTART_CHANCE = 0.1;
const FREEZE_CHANCE = 0.1;
const FREEZE_MS_MAX = 2_000;

interface Host {
  store: TestStore;
  readonly streams: Set<AbortController>;
}

export class SimulatedDispatchers {
  readonly #setting: ProgramEnvironment;
  readonly #hosts: readonly Host[];
  readonly #delayMsMax: number;
  /** Fraction of the workers that have a dispatcher of their own. */
  readonly #ownChance: number;

  constructor(setting: ProgramEnvironment) {
    this.#setting = setting;
    this.#delayMsMax = setting.pick([1, 10, 100]);
    // Many runs have a single dispatcher, because a second one would offer the jobs that the first has overlooked.
    this.#ownChance = setting.pick([0, 0, 0.15]);
    this.#hosts = Array.from({ length: setting.pick([1, 1, 2, 3]) }, () => ({
      store: setting.spawn(),
      streams: new Set(),
    }));
    this.#disturb(setting.spawn()).catch(setting.fail);
  }

  /** Connects a process's workers to the shared dispatchers. Some processes, chosen at random, keep their local dispatcher. */
  serve(client: Store): void {
    if (this.#setting.random() < this.#ownChance) return;
    const dispatch = (worker: Applicant, signal: AbortSignal): Promise<void> => this.#stream(client, worker, signal);
    Object.assign(Store.backendOf(client), { dispatch });
  }

  /** The two sides learn of the stream's end at different times, so a worker may reconnect before its host has seen it leave. */
  #stream(client: Store, worker: Applicant, signal: AbortSignal): Promise<void> {
    const { store: host, streams } = this.#setting.pick(this.#hosts);
    const [stream, served] = [new AbortController(), new AbortController()];
    const [toHost, toClient] = [this.#pipeTo(host, stream.signal), this.#pipeTo(client, stream.signal)];
    const receive: Applicant['receive'] = (response, ask) =>
      toClient(() => worker.receive(response, (request) => toHost(() => ask(request))));
    streams.add(stream);
    toHost(
      () =>
        void dispatchHere(host, { ...worker, receive }, served.signal).then(() => stream.abort(), this.#setting.fail),
    );
    return new Promise((resolve) => {
      const forget = onAbort(signal, () => stream.abort());
      onAbort(stream.signal, () => {
        forget();
        streams.delete(stream);
        this.#later(host, () => served.abort());
        this.#later(client, resolve);
      });
    });
  }

  /** Returns one direction of a stream. Its messages keep their order, wait while the receiver is paused, and are lost if it breaks. */
  #pipeTo(receiver: Store, broken: AbortSignal): (deliver: () => void) => void {
    const messages: (() => void)[] = [];
    return (deliver) => {
      messages.push(deliver);
      this.#later(receiver, () => {
        if (!broken.aborted) messages.shift()?.();
      });
    };
  }

  #later(store: Store, run: () => void): void {
    const { sleep, random, fail } = this.#setting;
    sleep(store, random() * this.#delayMsMax)
      .then(run)
      .catch(fail);
  }

  async #disturb(own: Store): Promise<void> {
    const setting = this.#setting;
    while (!setting.isOver) {
      const host = setting.pick(this.#hosts);
      const { store, streams } = host;
      if (setting.random() < RESTART_CHANCE) {
        store.crash();
        host.store = setting.spawn();
        for (const stream of streams) stream.abort();
      } else if (setting.random() < FREEZE_CHANCE) {
        store.pause();
        own.clock.after(setting.random() * FREEZE_MS_MAX, () => store.resume());
      } else if (streams.size > 0) setting.pick([...streams]).abort();
      await setting.sleep(own, setting.random() * 2 * FAULT_MS);
    }
  }
}
