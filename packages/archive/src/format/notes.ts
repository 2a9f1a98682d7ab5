/**
 * Notes about a timeline that its log cannot hold. The name says everything, so one listing reads them all, without a key. A forged note
 * can stop a restore or a deletion, but cannot cause one.
 */
import type { Archive } from './archive.js';

const END = /\/end-(\d{16})-(\d{1,15})-([0-9a-f]{16})$/;
const LEFT = /\/left-([0-9a-f]{16})$/;
const CLOCK = /\/clock-(\d{1,16})-(\d{1,16})$/;
/** Some services take an empty file for a folder. */
const CONTENT = Uint8Array.of(10);

/** States that the timeline has reached `index`. */
export interface EndNote {
  readonly index: number;
  /** Milliseconds for which the writer keeps every moment restorable. */
  readonly keepMs: number;
  readonly writer: string;
}

/** States that a leader's clock showed `fromMs` when the log was already dated `untilMs`. Dates never go back, so those between are wrong. */
export interface ClockNote {
  readonly fromMs: number;
  readonly untilMs: number;
}

export interface Notes {
  /** In the order of their indexes. */
  readonly ends: readonly EndNote[];
  /** Children that began because their cluster had found entries here that it lacked. No operator has chosen them. */
  readonly unchosen: readonly string[];
  readonly clocks: readonly ClockNote[];
}

function endName(timeline: string, { index, keepMs, writer }: EndNote): string {
  return `${timeline}/notes/end-${String(index).padStart(16, '0')}-${Math.ceil(keepMs)}-${writer}`;
}

export async function readNotes(archive: Archive, timeline: string, signal?: AbortSignal): Promise<Notes> {
  const ends: EndNote[] = [];
  const unchosen: string[] = [];
  const clocks: ClockNote[] = [];
  for await (const page of archive.bucket.list(`${timeline}/notes/`, '', signal)) {
    for (const { name } of page) {
      const [, index, keepMs, writer] = END.exec(name) ?? [];
      if (writer !== undefined) ends.push({ index: Number(index), keepMs: Number(keepMs), writer });
      unchosen.push(...(LEFT.exec(name)?.slice(1) ?? []));
      const [, fromMs, untilMs] = CLOCK.exec(name) ?? [];
      if (untilMs !== undefined) clocks.push({ fromMs: Number(fromMs), untilMs: Number(untilMs) });
    }
  }
  return { ends: ends.toSorted((one, other) => one.index - other.index), unchosen, clocks };
}

export function longestKeepMs(ends: readonly EndNote[]): number {
  return ends.reduce((longest, { keepMs }) => Math.max(longest, keepMs), 0);
}

export function noteEnd(archive: Archive, timeline: string, note: EndNote, signal?: AbortSignal): Promise<void> {
  return archive.bucket.put(endName(timeline, note), CONTENT, signal);
}

export function deleteEnd(archive: Archive, timeline: string, note: EndNote, signal?: AbortSignal): Promise<void> {
  return archive.bucket.delete(endName(timeline, note), signal);
}

export function noteUnchosen(archive: Archive, parent: string, child: string, signal?: AbortSignal): Promise<void> {
  return archive.bucket.put(`${parent}/notes/left-${child}`, CONTENT, signal);
}

export function noteClock(archive: Archive, timeline: string, note: ClockNote, signal?: AbortSignal): Promise<void> {
  return archive.bucket.put(`${timeline}/notes/clock-${note.fromMs}-${note.untilMs}`, CONTENT, signal);
}
