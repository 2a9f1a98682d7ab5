/**
 * Publishes calls, lock waits, jobs and scheduled runs on the tracing channels of `node:diagnostics_channel`.
 * docs/reference/tracing.md lists them.
 */
import type * as Diagnostics from 'node:diagnostics_channel';

// Loaded at run time, because a static import would fail in browsers.
const diagnostics = globalThis.process?.getBuiltinModule?.('node:diagnostics_channel') as
  | typeof Diagnostics
  | undefined;

export class Tracing<Event extends object> {
  readonly #channel: Diagnostics.TracingChannel<unknown, Event> | undefined;

  constructor(name: string) {
    this.#channel = diagnostics?.tracingChannel?.<unknown, Event>(name);
  }

  /** Whether the channel has subscribers. Deno and Bun have `hasSubscribers` only on its sub-channels. */
  get isOn(): boolean {
    const channel = this.#channel;
    return (
      channel !== undefined &&
      (channel.start.hasSubscribers ||
        channel.asyncEnd.hasSubscribers ||
        channel.error.hasSubscribers ||
        channel.end.hasSubscribers ||
        channel.asyncStart.hasSubscribers)
    );
  }

  /** Runs `work`, and publishes its start and end if anybody listens. */
  run<Result>(event: Event, work: () => Result | Promise<Result>): Promise<Result> {
    return this.isOn ? this.#trace(event, work) : Promise.resolve(work());
  }

  /** The result bypasses the channel, which would show it to subscribers, with any values in it. */
  async #trace<Result>(event: Event, work: () => Result | Promise<Result>): Promise<Result> {
    let result: Result | undefined;
    await this.#channel?.tracePromise(async () => {
      result = await work();
    }, event);
    return result as Result;
  }
}

export interface CallEvent {
  readonly operation: string;
  /** The key, or the first key of a range. */
  readonly key?: string | undefined;
}

export const CALL_TRACING: Tracing<CallEvent> = new Tracing('quorate.call');
export const WAIT_TRACING: Tracing<{ readonly kind: 'lock' | 'semaphore' | 'barrier'; readonly name: string }> =
  new Tracing('quorate.lock');
export const JOB_TRACING: Tracing<{ readonly name: string; readonly id: string; readonly attempt: number }> =
  new Tracing('quorate.job');
export const RUN_TRACING: Tracing<{ readonly name: string }> = new Tracing('quorate.schedule');
