/** A server's audit log, which can be turned on, turned off and moved while the server runs. */
import type { Audit, AuditEntry, AuditLog } from './audit.js';

export class SwitchableAudit implements Audit {
  isOff: boolean;
  #log: AuditLog | undefined;
  #linesLostByEarlierLogs = 0;
  /** Settles when the earlier logs have written their last lines. */
  #closed: Promise<unknown> = Promise.resolve();

  constructor(log: AuditLog | undefined) {
    this.#log = log;
    this.isOff = log === undefined;
  }

  /** Number of lines lost since the start. */
  get linesLost(): number {
    return this.#linesLostByEarlierLogs + (this.#log?.linesLost ?? 0);
  }

  record(entry: AuditEntry, isRefusal?: boolean): void {
    this.#log?.record(entry, isRefusal);
  }

  reserve(about: object, requestBytes: number): ReturnType<AuditLog['reserve']> {
    return this.#log === undefined ? () => {} : this.#log.reserve(about, requestBytes);
  }

  switchTo(log: AuditLog | undefined): void {
    const earlier = this.#log;
    this.#log = log;
    this.isOff = log === undefined;
    if (earlier === undefined) return;
    const lost = earlier.linesLost;
    this.#linesLostByEarlierLogs += lost;
    const closing = earlier.close().then(() => (this.#linesLostByEarlierLogs += earlier.linesLost - lost));
    this.#closed = Promise.all([this.#closed, closing]);
  }

  async close(): Promise<void> {
    await Promise.all([this.#closed, this.#log?.close()]);
  }
}
