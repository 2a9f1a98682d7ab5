/**
 * Takes over a data directory from its owner, a process on another machine that may have died. A live owner keeps
 * renewing its lock file. This process revokes a lock file that is not renewed in time.
 *
 * The owner may only be paused, and could renew its file at any moment. Revoking takes two steps to handle this race:
 * 1. Revoke the file atomically, which blocks further renewals.
 * 2. Check whether the owner renewed the file just before step 1. If so, restore the file.
 */

/** The lock files that other processes have created in a data directory. */
export interface ForeignLockFiles {
  /** Returns a value that changes whenever the lock file is renewed, or undefined if the file is gone. */
  fingerprintOf(lockFile: string): string | undefined;
  /**
   * Revokes a lock file, so that its owner can no longer renew it. Returns the fingerprintOf() value that the file had
   * when it was revoked.
   */
  revoke(lockFile: string): string | undefined;
  restore(lockFile: string): void;
}

export class Takeover {
  readonly #lockFiles: ForeignLockFiles;
  readonly #fingerprints: ReadonlyMap<string, string | undefined>;
  readonly #deadlineMs: number;

  /** `nowMs` may come from any clock that never goes back. */
  constructor(lockFiles: ForeignLockFiles, names: readonly string[], takeoverTimeoutMs: number, nowMs: number) {
    this.#lockFiles = lockFiles;
    this.#fingerprints = new Map(names.map((name) => [name, lockFiles.fingerprintOf(name)]));
    this.#deadlineMs = nowMs + takeoverTimeoutMs;
  }

  /**
   * Polls the other processes' lock files, and revokes them if none is renewed in time. Returns:
   * - `{ alive }` with the name of a lock file that its owner has renewed;
   * - 'over' once all lock files are revoked;
   * - undefined if the caller should poll again.
   */
  poll(nowMs: number): { readonly alive: string } | 'over' | undefined {
    for (const [name, fingerprint] of this.#fingerprints) {
      const present = this.#lockFiles.fingerprintOf(name);
      if (present !== undefined && present !== fingerprint) return { alive: name };
    }
    return nowMs < this.#deadlineMs ? undefined : this.#revokeAll();
  }

  #revokeAll(): { readonly alive: string } | 'over' {
    const revoked: string[] = [];
    for (const [name, fingerprint] of this.#fingerprints) {
      const last = this.#lockFiles.revoke(name);
      if (last === undefined) continue;
      revoked.push(name);
      if (last === fingerprint) continue;
      for (const one of revoked) this.#lockFiles.restore(one);
      return { alive: name };
    }
    return 'over';
  }
}
