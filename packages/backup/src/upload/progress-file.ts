/**
 * A file in the data directory with what the member has last seen of the backup. After a restart, it shows which files
 * are the cluster's own, and whether the URL now leads to an older backup. The file is not synced, because its loss
 * only weakens those checks.
 */
import { readFileSync } from 'node:fs';
import { rename, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { isInteger, isText, type JsonShape, parseWithShape } from '@quorate/replica';
import { BACKUP_PROGRESS_FILE } from '../common/options.js';
import type { UploadPosition } from '../read/ownership.js';

export interface SavedProgress {
  /**
   * The backup directory's generation number, for when the replicated one is missing: below cluster version 7, and
   * after a restore. 0 says only that the directory was used.
   */
  readonly generation?: number | undefined;
  readonly timeline?: string | undefined;
  readonly uploadedIndex?: number | undefined;
  readonly writer?: string | undefined;
}

export function savedUpload({
  timeline,
  uploadedIndex: index,
  writer,
}: SavedProgress = {}): UploadPosition | undefined {
  return timeline && index && writer ? { timeline, index, writer } : undefined;
}

type ProgressFileContent = SavedProgress & { readonly url: string };

const CONTENT_SHAPE: JsonShape<ProgressFileContent> = {
  url: isText,
  generation: [isInteger],
  timeline: [isText],
  uploadedIndex: [isInteger],
  writer: [isText],
};

export class ProgressFile {
  /** True if the data directory has had a backup at this very URL. */
  readonly isContinued: boolean = false;
  readonly #file: string;
  #content: ProgressFileContent;
  #pendingWrite: Promise<void> = Promise.resolve();

  constructor(dataDirectory: string, url: string) {
    this.#file = path.join(dataDirectory, BACKUP_PROGRESS_FILE);
    this.#content = { url: url.replace(/\/+$/, '') };
    try {
      const stored = parseWithShape(readFileSync(this.#file), CONTENT_SHAPE);
      if (stored?.url !== this.#content.url) return;
      this.#content = stored;
      this.isContinued = true;
    } catch {
      // The member has seen no backup yet.
    }
  }

  get seen(): SavedProgress {
    return this.#content;
  }

  /** Never rejects, because a full data disk must not stop the backup. */
  write(seen: SavedProgress): Promise<void> {
    const before = JSON.stringify(this.#content);
    this.#content = { ...this.#content, ...seen };
    const text = JSON.stringify(this.#content);
    if (text !== before) this.#pendingWrite = this.#pendingWrite.then(() => this.#save(text)).catch(() => {});
    return this.#pendingWrite;
  }

  async #save(text: string): Promise<void> {
    await writeFile(`${this.#file}.tmp`, text, { mode: 0o600 });
    await rename(`${this.#file}.tmp`, this.#file);
  }
}
