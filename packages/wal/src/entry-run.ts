/**
 * Consecutive log entries, stored as parallel arrays instead of objects.
 *
 * Startup may read a million entries, most of which are applied and then discarded. Allocating an object and a
 * Uint8Array for each entry would use more memory than the store itself, and those objects would live long enough to
 * reach the garbage collector's old generation. So at() creates Entry objects only on demand.
 */
import type { Entry } from '@quorate/raft';

export class EntryRun implements Iterable<Entry> {
  /** Log index of the first entry. The value is meaningless while there are no entries. */
  #first: number;
  #terms: number[];
  #types: Entry['type'][];
  #payloads: Uint8Array[];
  #starts: number[];
  #ends: number[];

  constructor() {
    this.#first = 0;
    this.#terms = [];
    this.#types = [];
    this.#payloads = [];
    this.#starts = [];
    this.#ends = [];
  }

  get length(): number {
    return this.#terms.length;
  }

  get firstIndex(): number {
    return this.#first;
  }

  /** Appends an entry whose data is payload[start, end). */
  push(index: number, term: number, type: Entry['type'], payload: Uint8Array, start: number, end: number): void {
    if (this.#terms.length === 0) this.#first = index;
    this.#terms.push(term);
    this.#types.push(type);
    this.#payloads.push(payload);
    this.#starts.push(start);
    this.#ends.push(end);
  }

  term(at: number): number {
    return this.#terms[at] as number;
  }

  type(at: number): Entry['type'] {
    return this.#types[at] as Entry['type'];
  }

  payload(at: number): Uint8Array {
    return this.#payloads[at] as Uint8Array;
  }

  start(at: number): number {
    return this.#starts[at] as number;
  }

  end(at: number): number {
    return this.#ends[at] as number;
  }

  /** Total length of the data. */
  get bytes(): number {
    let bytes = 0;
    for (let at = 0; at < this.length; at += 1) bytes += this.dataBytes(at);
    return bytes;
  }

  dataBytes(at: number): number {
    return this.end(at) - this.start(at);
  }

  at(at: number): Entry {
    const data = this.payload(at).subarray(this.start(at), this.end(at));
    return { index: this.#first + at, term: this.term(at), type: this.type(at), data };
  }

  /** Keeps the first `length` entries. */
  truncate(length: number): void {
    for (const list of [this.#terms, this.#types, this.#payloads, this.#starts, this.#ends]) list.length = length;
  }

  slice(from: number, to: number = this.length): EntryRun {
    const run = new EntryRun();
    run.#first = this.#first + from;
    run.#terms = this.#terms.slice(from, to);
    run.#types = this.#types.slice(from, to);
    run.#payloads = this.#payloads.slice(from, to);
    run.#starts = this.#starts.slice(from, to);
    run.#ends = this.#ends.slice(from, to);
    return run;
  }

  *[Symbol.iterator](): Generator<Entry, void> {
    for (let at = 0; at < this.length; at += 1) yield this.at(at);
  }
}
