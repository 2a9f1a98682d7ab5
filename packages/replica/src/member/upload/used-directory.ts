/**
 * Remembers across restarts that a `file://` URL has held the backup. An empty directory there is then a bare mount point, and not a new
 * place. Files that were written into it would be hidden by the mount, and would pass for the backup at each later start without the disk.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import type { Archive } from '@quorate/archive';

const FILE = 'backup-url';
/** Milliseconds between two looks for the cluster's timeline, until one has found it. The pause doubles up to a minute. */
const PAUSE_MS = 100;
const PAUSE_MS_MAX = 60_000;

/** Notes that the backup is at `url`. A restore does that for the member that it writes. */
export function noteUsed(dataDirectory: string, url: string): void {
  if (url.startsWith('file:')) writeFileSync(path.join(dataDirectory, FILE), url.replace(/\/+$/, ''), { mode: 0o600 });
}

export class UsedDirectory {
  readonly #dataDirectory: string;
  readonly #url: string;
  #pauseMs: number = PAUSE_MS;
  #dueMs = 0;
  isUsed: boolean;

  constructor(dataDirectory: string, url: string) {
    this.#dataDirectory = dataDirectory;
    this.#url = url;
    this.isUsed = this.#stored() === url;
  }

  #stored(): string | undefined {
    try {
      return readFileSync(path.join(this.#dataDirectory, FILE), 'utf8');
    } catch {
      return undefined;
    }
  }

  /** Call this from time to time. Failures are ignored, because the uploads report them. */
  look(archive: Archive, timeline: string, isRunning: () => boolean): void {
    if (this.isUsed || performance.now() < this.#dueMs) return;
    this.#dueMs = Number.POSITIVE_INFINITY;
    archive
      .readTimeline(timeline)
      .then((record) => {
        if (record === undefined || !isRunning()) return undefined;
        noteUsed(this.#dataDirectory, this.#url);
        this.isUsed = true;
        return undefined;
      })
      .catch(() => {})
      .finally(() => {
        this.#dueMs = performance.now() + this.#pauseMs;
        this.#pauseMs = Math.min(2 * this.#pauseMs, PAUSE_MS_MAX);
      });
  }
}
