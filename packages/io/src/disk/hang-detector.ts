/**
 * Detects a disk that hangs. FileDisk registers each operation here, and check() reports the oldest one once it has
 * exceeded the timeout.
 *
 * An idle member writes nothing, and would learn of a dead disk only when it is needed. So check() asks for a probe
 * when no operation has ended for a while.
 */
import type { Clock } from '../interfaces/clock.js';
import type { Tracer } from '../interfaces/trace.js';

/** Operations that pause between their steps on purpose. If the disk hangs under one of them, the probe hangs too. */
const THROTTLED_OPERATIONS: ReadonlySet<string> = new Set(['create', 'remove']);
/** Milliseconds between two reports of the same hang. */
const REPEAT_MS = 60_000;

export interface PendingDiskOperation {
  readonly operation: string;
  readonly file: string;
  readonly startedMs: number;
  /**
   * Whether an earlier check() has seen the operation. Avoids false alarms after a process pause, which makes every
   * operation seem old.
   */
  isSeen: boolean;
}

export interface DiskHangDetectorOptions {
  readonly directory: string;
  readonly timeoutMs: number;
  readonly trace: Tracer;
  /** Starts a disk operation, to test whether an idle disk responds. */
  probe(): void;
}

export class DiskHangDetector {
  readonly #clock: Clock;
  /** The operations in flight, the oldest first. There are rarely more than two. */
  readonly #running: PendingDiskOperation[] = [];
  #options: DiskHangDetectorOptions | undefined;
  #lastCompletionMs: number;
  #hungOperation: PendingDiskOperation | undefined;
  #lastReportMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#lastCompletionMs = clock.nowMs();
  }

  /** Nothing is reported before this call. The caller must then call check() several times per timeout. */
  start(options: DiskHangDetectorOptions): void {
    this.#options = options;
  }

  /** The operation that hangs, if any. */
  get hang(): { readonly operation: string; readonly milliseconds: number } | undefined {
    const hung = this.#hungOperation;
    return hung && { operation: hung.operation, milliseconds: Math.round(this.#clock.nowMs() - hung.startedMs) };
  }

  begin(operation: string, file: string): PendingDiskOperation | undefined {
    if (THROTTLED_OPERATIONS.has(operation)) return undefined;
    const begun = { operation, file, startedMs: this.#clock.nowMs(), isSeen: false };
    this.#running.push(begun);
    return begun;
  }

  end(ended: PendingDiskOperation | undefined): void {
    if (ended === undefined) return;
    const at = this.#running.indexOf(ended);
    this.#running.copyWithin(at, at + 1).pop();
    this.#lastCompletionMs = this.#clock.nowMs();
    if (ended !== this.#hungOperation) return;
    const timeoutMs = this.#options?.timeoutMs ?? 0;
    this.#hungOperation = this.#running.find(({ startedMs }) => this.#lastCompletionMs - startedMs >= timeoutMs);
    if (this.#hungOperation === undefined) this.#report('disk-recovered', ended);
  }

  /** Reports that the newest operation has blocked the main thread, so check() could not run meanwhile. */
  recordBlockingWrite(milliseconds: number): void {
    if (milliseconds >= (this.#options?.timeoutMs ?? Number.POSITIVE_INFINITY)) {
      this.#hungOperation ??= this.#running.at(-1);
    }
  }

  check(): void {
    if (this.#options === undefined) return;
    const { timeoutMs } = this.#options;

    const nowMs = this.#clock.nowMs();
    const [oldest] = this.#running;
    if (oldest === undefined) {
      if (nowMs - this.#lastCompletionMs >= timeoutMs / 2) this.#options.probe();
      return;
    }

    const isDue = this.#hungOperation === undefined || nowMs - this.#lastReportMs >= REPEAT_MS;
    if (oldest.isSeen && nowMs - oldest.startedMs >= timeoutMs && isDue) {
      this.#hungOperation = oldest;
      this.#lastReportMs = nowMs;
      this.#report('disk-hangs', oldest);
    }
    for (const running of this.#running) running.isSeen = true;
  }

  #report(event: 'disk-hangs' | 'disk-recovered', { operation, file, startedMs }: PendingDiskOperation): void {
    const milliseconds = Math.round(this.#clock.nowMs() - startedMs);
    this.#options?.trace.event(event, { directory: this.#options.directory, operation, file, milliseconds });
  }
}
