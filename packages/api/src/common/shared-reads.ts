/**
 * Lets concurrent calls share a read. One read of a name is in flight, and the calls that arrive meanwhile share the
 * next. Each result is thus read after its call has begun, as a linearizable read needs.
 */
import { CALL_TRACING } from './tracing.js';

interface Flight<Result> {
  readonly running: Promise<Result>;
  next?: Promise<Result>;
}

export class SharedReads<Result> {
  readonly #flights = new Map<string, Flight<Result>>();

  /** Calls with one `name` must have the same `read`. */
  read(name: string, read: () => Promise<Result>): Promise<Result> {
    // A trace belongs to one call.
    if (CALL_TRACING.isOn) return read();

    const flight = this.#flights.get(name);
    if (flight === undefined) return this.#start(name, read);
    const start = (): Promise<Result> => this.#start(name, read);
    return (flight.next ??= flight.running.then(start, start));
  }

  #start(name: string, read: () => Promise<Result>): Promise<Result> {
    const flight: Flight<Result> = { running: read() };
    this.#flights.set(name, flight);
    const forget = (): void => void (flight.next === undefined && this.#flights.delete(name));
    flight.running.then(forget, forget);
    return flight.running;
  }
}
