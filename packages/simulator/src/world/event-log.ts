/**
 * Records a run's events. A running hash shows whether two runs were identical; readable log lines are formatted only
 * on demand.
 */
const FNV_OFFSET = 0x811c9dc5;
const FNV_PRIME = 0x01000193;

/** Event kinds, and the code that represents each kind in the hash. */
const KIND_NUMBERS = { frame: 0, disk: 1, trace: 2, fault: 3, client: 4, member: 5, check: 6 } as const;
export type EventKind = keyof typeof KIND_NUMBERS;

export interface EventLogOptions {
  /** Number of log lines to keep. With 0, lines are not even formatted. */
  readonly linesMax: number;
  readonly nowMs: () => number;
}

export class EventLog {
  readonly #options: EventLogOptions;
  #hash = FNV_OFFSET;
  #hashHigh = FNV_PRIME;
  #lines: string[] = [];
  #total = 0;

  constructor(options: EventLogOptions) {
    this.#options = options;
  }

  get total(): number {
    return this.#total;
  }

  /** The hash of all events so far, as 16 hexadecimal digits. */
  get hash(): string {
    return [this.#hashHigh, this.#hash].map((half) => (half >>> 0).toString(16).padStart(8, '0')).join('');
  }

  /**
   * Records an event and adds it to the run's hash. The callback `format` formats the log line, and is called only if
   * log lines are kept. The line is not hashed.
   */
  record(kind: EventKind, where: string, what: number, format: () => string): void {
    const nowMs = this.#options.nowMs();
    this.#total += 1;
    this.#mix(Math.floor(nowMs * 1000) % 2 ** 31);
    this.#mix(KIND_NUMBERS[kind]);
    this.#mixText(where);
    this.#mix(what);
    if (this.#options.linesMax === 0) return;
    this.#lines.push(`${nowMs.toFixed(3).padStart(12)} ${where.padEnd(8)} ${kind.padEnd(6)} ${format()}`);
    if (this.#lines.length > 2 * this.#options.linesMax) this.#lines = this.#lines.slice(-this.#options.linesMax);
  }

  /** Records an event with a text. Unlike record(), this method includes the text in the run's hash. */
  note(kind: EventKind, where: string, text: string): void {
    this.#mixText(text);
    this.record(kind, where, text.length, () => text);
  }

  lines(): readonly string[] {
    return this.#lines.slice(-this.#options.linesMax);
  }

  #mix(value: number): void {
    this.#hash = Math.imul(this.#hash ^ value, FNV_PRIME);
    this.#hashHigh = Math.imul(this.#hashHigh ^ (value + 0x9e3779b9) ^ (this.#hash >>> 13), 0x85ebca6b);
  }

  #mixText(text: string): void {
    for (let i = 0; i < text.length; i += 1) this.#mix(text.charCodeAt(i));
  }
}
