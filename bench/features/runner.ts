/** Runs rows in a measured program of their own, so that no interface inherits another's heap or compiled code. */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { type Cost, NODE_FLAGS } from './meter.js';
import type { Task } from './program.js';
import type { Interface, Peer } from './rows.js';

const RUN_TIMEOUT_MS = 60_000;

export class Runner implements AsyncDisposable {
  readonly #words: readonly string[];
  #program: { readonly child: ChildProcess; readonly exited: Promise<unknown> } | undefined;

  constructor(through: Interface | Peer, checkout: string) {
    this.#words = [through, checkout];
  }

  /** Rejects if the run fails or hangs. The next run then gets a new program and a new server. */
  async run(task: Task): Promise<Cost> {
    try {
      if (this.#program === undefined) {
        const child = fork(new URL('program.js', import.meta.url), this.#words, { execArgv: [...NODE_FLAGS] });
        this.#program = { child, exited: once(child, 'exit') };
        await this.#response();
      }
      this.#program.child.send(task);
      return (await this.#response()) as Cost;
    } catch (cause) {
      await this[Symbol.asyncDispose]();
      throw new Error(`'${task.row}' has failed through ${this.#words[0]} at the size ${task.size}`, { cause });
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const program = this.#program;
    this.#program = undefined;
    program?.child.kill();
    await program?.exited;
  }

  async #response(): Promise<unknown> {
    const child = this.#program?.child as ChildProcess;
    const ended = new AbortController();
    const abort = (): void => ended.abort(new Error('the program has ended'));
    const timer = setTimeout(() => ended.abort(new Error('the run takes too long')), RUN_TIMEOUT_MS);
    child.once('exit', abort);
    try {
      return (await once(child, 'message', { signal: ended.signal }))[0];
    } finally {
      clearTimeout(timer);
      child.off('exit', abort);
    }
  }
}
