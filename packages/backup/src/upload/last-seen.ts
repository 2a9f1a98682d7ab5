/**
 * A file in the data directory with what the member has last seen of the backup. After a restart, it shows which files are the cluster's own,
 * and whether the URL now leads to an older backup. The file is not synced, because its loss only weakens those checks.
 */
import { readFileSync } from 'node:fs';
import { rename, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { isInteger, isText, type JsonShape, shaped } from '@quorate/core';
import type { Upload } from '../read/ownership.js';

const FILE = 'backup-place';

export interface Seen {
  /**
   * The backup directory's generation number, for when the replicated one is missing: below cluster version 7, and after a restore. 0 says
   * only that the directory was used.
   */
  readonly generation?: number | undefined;
  readonly timeline?: string | undefined;
  readonly uploadedIndex?: number | undefined;
  readonly writer?: string | undefined;
}

export function savedUpload({ timeline, uploadedIndex: index, writer }: Seen = {}): Upload | undefined {
  return timeline && index && writer ? { timeline, index, writer } : undefined;
}

type Noted = Seen & { readonly url: string };

const NOTED: JsonShape<Noted> = {
  url: isText,
  generation: [isInteger],
  timeline: [isText],
  uploadedIndex: [isInteger],
  writer: [isText],
};

export class LastSeen {
  readonly #file: string;
  #noted: Noted;
  #saved: Promise<void> = Promise.resolve();

  constructor(dataDirectory: string, url: string) {
    this.#file = path.join(dataDirectory, FILE);
    this.#noted = { url: url.replace(/\/+$/, '') };
    try {
      const stored = shaped(readFileSync(this.#file), NOTED);
      if (stored?.url === this.#noted.url) this.#noted = stored;
    } catch {
      // The member has seen no backup yet.
    }
  }

  get seen(): Seen {
    return this.#noted;
  }

  /** Never rejects, because a full data disk must not stop the backup. */
  write(seen: Seen): Promise<void> {
    const before = JSON.stringify(this.#noted);
    this.#noted = { ...this.#noted, ...seen };
    const text = JSON.stringify(this.#noted);
    if (text !== before) this.#saved = this.#saved.then(() => this.#save(text)).catch(() => {});
    return this.#saved;
  }

  async #save(text: string): Promise<void> {
    await writeFile(`${this.#file}.tmp`, text, { mode: 0o600 });
    await rename(`${this.#file}.tmp`, this.#file);
  }
}
