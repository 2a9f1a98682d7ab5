/**
 * The progress of a long command: amount, rate and time left. It is shown only on a terminal, so scripts and logs see
 * nothing of it.
 */
import type { CliIo } from './io.js';

export interface ProgressStep {
  /** The activity, such as `saving`. */
  readonly label: string;
  /** `bytes`, or a plural such as `keys`. A step without a unit shows only its label and its duration. */
  readonly unit?: string;
  /** The expected amount, if it is known. An estimate will do. */
  readonly total?: number | undefined;
}

/** Delay before progress appears, so that quick commands show none. */
const DELAY_MS = 500;
const REDRAW_INTERVAL_MS = 200;
/** The rate is averaged over this recent window, so that a stall becomes visible. */
const RATE_WINDOW_MS = 5_000;
const BYTE_UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB'] as const;

/**
 * Runs `work` with a progress line, and erases the line when `work` ends or fails. Other output may be printed
 * meanwhile.
 */
export async function withProgress<T>(
  io: CliIo,
  step: ProgressStep,
  work: (progress: ProgressLine) => Promise<T>,
): Promise<T> {
  const progress = new ProgressLine(io, step);
  const timer = progress.isShown ? setInterval(() => progress.add(0), REDRAW_INTERVAL_MS).unref() : undefined;
  try {
    return await work(progress);
  } finally {
    clearInterval(timer);
    progress.end();
  }
}

interface Sample {
  readonly atMs: number;
  readonly done: number;
}

export class ProgressLine {
  #show: CliIo['status'];
  readonly #nowMs: () => number;
  #step: ProgressStep;
  #done = 0;
  #begunAtMs: number;
  #nextDrawAtMs: number;
  /** Progress samples of the last RATE_WINDOW_MS, oldest first. */
  #samples: Sample[];

  constructor(io: CliIo, step: ProgressStep, nowMs: () => number = () => performance.now()) {
    this.#show = io.status;
    this.#nowMs = nowMs;
    this.#step = step;
    this.#begunAtMs = nowMs();
    this.#nextDrawAtMs = this.#begunAtMs + DELAY_MS;
    this.#samples = [{ atMs: this.#begunAtMs, done: 0 }];
  }

  /** False without a terminal. A command can then skip the work of finding the total. */
  get isShown(): boolean {
    return this.#show !== undefined;
  }

  /** Begins the command's next step and resets the progress to 0. */
  begin(step: ProgressStep): void {
    this.#step = step;
    this.#done = 0;
    this.#begunAtMs = this.#nowMs();
    this.#samples = [{ atMs: this.#begunAtMs, done: 0 }];
  }

  /** Changes the label of the current step. */
  rename(label: string): void {
    this.#step = { ...this.#step, label };
  }

  add(amount: number): void {
    this.set(this.#done + amount);
  }

  /**
   * Sets the amount that is done, and the total if one is given. It also draws, because busy work can keep timers from
   * running.
   */
  set(done: number, total?: number): void {
    this.#done = done;
    if (total !== undefined) this.#step = { ...this.#step, total };
    if (this.#show === undefined) return;
    const nowMs = this.#nowMs();
    if (nowMs < this.#nextDrawAtMs) return;
    this.#nextDrawAtMs = nowMs + REDRAW_INTERVAL_MS / 2;
    this.#samples.push({ atMs: nowMs, done });
    while ((this.#samples[1]?.atMs ?? nowMs) <= nowMs - RATE_WINDOW_MS) this.#samples.shift();
    this.#show(this.#formatLine(nowMs));
  }

  /** Yields `pieces` unchanged, and adds their lengths to the progress. */
  async *trackBytes<Piece extends Uint8Array>(pieces: AsyncIterable<Piece>): AsyncGenerator<Piece> {
    for await (const piece of pieces) {
      this.add(piece.length);
      yield piece;
    }
  }

  end(): void {
    this.#show?.('');
    this.#show = undefined;
  }

  #formatLine(nowMs: number): string {
    const { label, unit, total } = this.#step;
    if (unit === undefined) return `${label}: ${roughDuration(nowMs - this.#begunAtMs)}`;
    const done = this.#done;
    const [first = { atMs: nowMs, done }] = this.#samples;
    const perMs = nowMs > first.atMs ? Math.max(0, done - first.done) / (nowMs - first.atMs) : 0;
    const rate = `${formatAmount(1_000 * perMs, unit)}/s`;
    // Show no percentage or time left if the total is unknown or already exceeded.
    if (total === undefined || total === 0 || total < done) return `${label}: ${formatAmount(done, unit)}, ${rate}`;
    const share = `${Math.floor((100 * done) / total)}% of ${formatAmount(total, unit)}`;
    const left = perMs > 0 && done < total ? `, ${roughDuration((total - done) / perMs)} left` : '';
    return `${label}: ${formatAmount(done, unit)}, ${share}, ${rate}${left}`;
  }
}

export function formatAmount(amount: number, unit: string): string {
  if (unit !== 'bytes') return `${Math.round(amount)} ${unit}`;
  const power = Math.min(BYTE_UNITS.length - 1, Math.floor(Math.log2(Math.max(1, amount)) / 10));
  return `${(amount / 1024 ** power).toFixed(power === 0 ? 0 : 1)} ${BYTE_UNITS[power]}`;
}

function roughDuration(durationMs: number): string {
  const seconds = Math.ceil(durationMs / 1_000);
  if (seconds < 60) return `${seconds}s`;
  const minutes = Math.floor(seconds / 60);
  return minutes < 60 ? `${minutes}m ${seconds % 60}s` : `${Math.floor(minutes / 60)}h ${minutes % 60}m`;
}
