/** Looks for the file behind an index that a leader has reported as uploaded. */
import type { Archive } from '../format/archive.js';
import { isFinished, listFulls } from './fulls.js';

export interface Upload {
  readonly timeline: string;
  readonly index: number;
  /** Without a writer, any file counts. */
  readonly writer?: string | undefined;
}

/** Returns whether a log file or a finished full reaches the index. */
export async function reaches(archive: Archive, upload: Upload, signal: AbortSignal): Promise<boolean> {
  const { timeline, index, writer } = upload;
  const counts = (file: { readonly writer: string }): boolean => writer === undefined || file.writer === writer;
  for await (const file of archive.listLogs(timeline, index - 1, signal))
    if (file.last >= index && counts(file)) return true;
  const fulls = (await listFulls(archive, timeline, signal)).filter(isFinished);
  return fulls.some((full) => full.index >= index && counts(full));
}
