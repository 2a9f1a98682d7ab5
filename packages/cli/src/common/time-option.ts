/** Parses and formats the time of `--at`. An ambiguous time is refused, because a restore must not guess. */
import { parseDurationMs } from '@quorate/server/config';
import { InvalidArgumentError, Option } from 'commander';

const DAY_MS = 86_400_000;
const MINUTE_MS = 60_000;

const TIME_FORMATS_HINT =
  'Expected a time such as 14:03, "yesterday 14:03", "2026-03-01 14:03:20", 2026-03-01T13:03:20Z or "10m ago".';

export const TIME_HELP = `
Time formats: 14:03 or 14:03:20 (today), "yesterday 14:03", "2026-03-01 14:03", or "10m ago" (s, m, h, d).
Times are in the local time zone unless they end with Z, UTC or an offset such as +01:00.`;

const AGO = /^([\d.][\w.]*) ?ago$/;
const DAY = String.raw`(?:(?<date>\d{4}-\d\d-\d\d)[t ]|(?<yesterday>yesterday) |today )?`;
const CLOCK = String.raw`(?<clock>\d\d?:\d\d)(?<seconds>:\d\d)?(?<fraction>(?<=:\d\d:\d\d)[.,]\d{1,9})?`;
const ZONE = String.raw`(?: ?(?<zone>z|utc|[+-](?:[01]\d|2[0-3])(?::?[0-5]\d)?))?`;
const ABSOLUTE = new RegExp(`^${DAY}${CLOCK}${ZONE}$`);

/** The option `--at`. Its value is in milliseconds since 1970. */
export function atOption(description: string): Option {
  return new Option('--at <time>', description).argParser((text) => parsePastTime(text));
}

/** Parses a time in the past into milliseconds since 1970. */
export function parsePastTime(text: string, nowMs: number = Date.now()): number {
  const plain = text.trim().toLowerCase().replace(/\s+/g, ' ');
  const dateMs = parseRelativeTime(plain, nowMs) ?? parseAbsoluteTime(plain, nowMs);
  if (dateMs === undefined || dateMs < 0) throw new InvalidArgumentError(TIME_FORMATS_HINT);
  if (dateMs > nowMs) {
    throw new InvalidArgumentError(
      `${formatLocalTime(dateMs)} is in the future: it is now ${formatLocalTime(nowMs, 'seconds')}.`,
    );
  }
  return dateMs;
}

/**
 * Formats a time in this machine's time zone, in a form that parsePastTime() reads. Milliseconds appear unless they
 * are 0.
 */
export function formatLocalTime(dateMs: number, precision: 'seconds' | 'milliseconds' = 'milliseconds'): string {
  const offsetMs = localOffsetMs(dateMs);
  const local = new Date(dateMs + offsetMs).toISOString().slice(0, precision === 'seconds' ? 19 : 23);
  return `${local.replace(/\.000$/, '')}${formatOffset(offsetMs)}`;
}

function parseRelativeTime(text: string, nowMs: number): number | undefined {
  const agoMs = parseDurationMs(AGO.exec(text)?.[1] ?? '');
  return agoMs === undefined ? undefined : Math.floor(nowMs - agoMs);
}

function parseAbsoluteTime(text: string, nowMs: number): number | undefined {
  const { date, yesterday, clock, seconds = ':00', fraction = '.', zone } = ABSOLUTE.exec(text)?.groups ?? {};
  if (clock === undefined) return undefined;
  const offsetMs = zone === undefined ? undefined : offsetOfZone(zone);
  const dayMs = nowMs + (offsetMs ?? localOffsetMs(nowMs)) - (yesterday === undefined ? 0 : DAY_MS);
  const day = date ?? new Date(dayMs).toISOString().slice(0, 10);
  const wall = `${day}T${clock.padStart(5, '0')}${seconds}.${fraction.slice(1, 4).padEnd(3, '0')}Z`;
  const wallMs = Date.parse(wall);
  // Date.parse() turns February 30 into a day of March.
  if (Number.isNaN(wallMs) || new Date(wallMs).toISOString() !== wall) {
    throw new InvalidArgumentError('That date or time does not exist.');
  }
  return wallMs - (offsetMs ?? offsetOfWallClock(wallMs));
}

/** The offset of this machine's zone when its clocks showed `wallMs`. */
function offsetOfWallClock(wallMs: number): number {
  const nearby = new Set([localOffsetMs(wallMs - DAY_MS), localOffsetMs(wallMs + DAY_MS)]);
  const [offsetMs, otherMs] = [...nearby].filter((candidate) => localOffsetMs(wallMs - candidate) === candidate);
  if (offsetMs === undefined) {
    throw new InvalidArgumentError('That time does not exist in the local time zone because of a clock change.');
  }
  if (otherMs === undefined) return offsetMs;
  throw new InvalidArgumentError(
    `That time occurred twice in the local time zone because of a clock change: add ${formatOffset(offsetMs)} or ${formatOffset(otherMs)}.`,
  );
}

function localOffsetMs(dateMs: number): number {
  return -Math.round(new Date(dateMs).getTimezoneOffset()) * MINUTE_MS;
}

function offsetOfZone(zone: string): number {
  if (zone === 'z' || zone === 'utc') return 0;
  const minutes = 60 * Number(zone.slice(1, 3)) + Number(zone.slice(3).replace(':', ''));
  return (zone.startsWith('-') ? -minutes : minutes) * MINUTE_MS;
}

function formatOffset(offsetMs: number): string {
  if (offsetMs === 0) return 'Z';
  return `${offsetMs < 0 ? '-' : '+'}${new Date(Math.abs(offsetMs)).toISOString().slice(11, 16)}`;
}
