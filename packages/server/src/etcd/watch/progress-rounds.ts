/**
 * Sends periodic progress notifications that keep idle watches resumable [E23]. A client resumes a watch from the last
 * revision that it was sent. If other keys are busy, that revision is soon compacted, and the watch would fail at the
 * next member although it has missed nothing.
 *
 * All streams share one timer, because a member may have ten thousand of them.
 */
import { setImmediate } from 'node:timers/promises';
import type { StoreReader } from '@quorate/member';

const PROGRESS_CHECK_MS = 1_000;
/** Number of streams that are notified per event loop iteration. */
const SLICE_STREAMS = 500;
/**
 * Fraction of the retained history by which a client's resume revision may lag. The rest gives it time to detect a hung
 * member.
 */
const LAG_SHARE = 1 / 4;
/**
 * Lag in revisions that is always allowed. A short history would otherwise cause a message to every watch for each
 * write.
 */
const LAG_REVISIONS_MIN = 16;

/** Returns the revision below which a watch's client must be sent a progress notification. */
export function oldestSafeRevision({ revision, compactRevision }: StoreReader): number {
  const lagMax = Math.max(LAG_REVISIONS_MIN, (revision - compactRevision) * LAG_SHARE);
  return Math.max(compactRevision, revision - lagMax);
}

interface ResumableStream {
  keepResumable(): void;
}

const streams = new Set<ResumableStream>();
let timer: NodeJS.Timeout | undefined;

export function startProgressChecks(stream: ResumableStream): void {
  streams.add(stream);
  timer ??= setInterval(() => void checkAllStreams(), PROGRESS_CHECK_MS).unref();
}

export function stopProgressChecks(stream: ResumableStream): void {
  streams.delete(stream);
  if (streams.size > 0) return;
  clearInterval(timer);
  timer = undefined;
}

async function checkAllStreams(): Promise<void> {
  let count = 0;
  for (const stream of streams) {
    stream.keepResumable();
    if (++count % SLICE_STREAMS === 0) await setImmediate();
  }
}
