/** Formats numbers, sizes and times. A no-break space joins a number and its unit. */

const NUMBER = new Intl.NumberFormat('en-US', { maximumFractionDigits: 1 });
const SIZE_UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];

export function formatNumber(value: number): string {
  return NUMBER.format(value);
}

/** Returns "1 key" or "1,200 keys". */
export function formatCount(count: number, one: string, many: string = `${one}s`): string {
  return `${formatNumber(count)} ${count === 1 ? one : many}`;
}

function withUnit(value: number, unit: string): string {
  return `${formatNumber(value < 10 ? value : Math.round(value))}\u00a0${unit}`;
}

export function formatSize(bytes: number): string {
  let [value, unit] = [bytes, 0];
  for (; Math.round(value) >= 1024 && unit < SIZE_UNITS.length - 1; unit += 1) value /= 1024;
  return withUnit(value, SIZE_UNITS[unit] ?? '');
}

/** Returns a duration in whole units, such as "40 s", "5 min" or "3 h". */
export function formatAge(ms: number): string {
  const seconds = Math.max(0, ms / 1000);
  if (seconds < 60) return withUnit(Math.floor(seconds), 's');
  if (seconds < 3600) return withUnit(Math.floor(seconds / 60), 'min');
  if (seconds < 48 * 3600) return withUnit(Math.floor(seconds / 3600), 'h');
  return withUnit(Math.floor(seconds / 86_400), 'days');
}

const UNITS_MS = [86_400_000, 3_600_000, 60_000, 1000];

/** Returns the time that is left in two units, such as "1 h 59 min". One unit could hide half of it. */
export function formatLeft(ms: number): string {
  // formatAge() counts up to two days in hours.
  const at = UNITS_MS.findIndex((unitMs, index) => ms >= (index === 0 ? 2 : 1) * unitMs);
  const restMs = ms % (UNITS_MS[at] ?? 1);
  return restMs >= (UNITS_MS[at + 1] ?? Infinity) ? `${formatAge(ms)} ${formatAge(restMs)}` : formatAge(ms);
}

/** Returns a measured duration, such as "0.4 ms", "2.5 s" or "3 h". */
export function formatDuration(ms: number): string {
  if (ms > 0 && ms < 0.05) return '<0.1\u00a0ms';
  if (Math.round(ms) < 1000) return withUnit(ms, 'ms');
  return ms < 10_000 ? withUnit(ms / 1000, 's') : formatAge(ms);
}

const SETTING_UNITS = [
  ['h', 3_600_000],
  ['min', 60_000],
  ['s', 1000],
] as const;

/** Returns a configured duration without rounding it, such as "90 s" or "24 h". */
export function formatSetting(ms: number): string {
  const [unit, unitMs] = SETTING_UNITS.find(([, one]) => ms % one === 0) ?? ['ms', 1];
  return `${formatNumber(ms / unitMs)}\u00a0${unit}`;
}

/** Returns "5 min ago", "now" or "in 5 min". */
export function formatRelative(atMs: number, nowMs: number): string {
  const age = nowMs - atMs;
  if (Math.abs(age) < 1000) return 'now';
  return age > 0 ? `${formatAge(age)} ago` : `in ${formatLeft(-age)}`;
}

/** Returns "2026-01-31 12:03:00" in the browser's zone, or the same with " UTC". */
export function formatTime(atMs: number, zone: 'local' | 'utc' = 'local'): string {
  const date = new Date(atMs - (zone === 'utc' ? 0 : new Date(atMs).getTimezoneOffset() * 60_000));
  if (Number.isNaN(date.getTime())) return 'an invalid time';
  return `${date.toISOString().slice(0, -5).replace('T', ' ')}${zone === 'utc' ? ' UTC' : ''}`;
}
