/** Types of settings: how a value is parsed and printed, and which values are allowed. */
import { formatAddress, parseAddress } from './address.js';
import { formatDurationMs, parseDurationMs } from './duration.js';
import { formatSize, parseSize } from './size.js';

export interface Kind<T> {
  /** Allowed values, for help and errors. */
  readonly allowed: string;
  /** Returns undefined for invalid text. */
  parse(text: string): T | undefined;
  format(value: T): string;
}

const TRUE = new Set(['1', 't', 'T', 'true', 'TRUE', 'True']);
const FALSE = new Set(['0', 'f', 'F', 'false', 'FALSE', 'False']);

/** Accepts the spellings of Go's strconv.ParseBool. */
export const boolean: Kind<boolean> = {
  allowed: 'true or false (also 1, 0, t, f)',
  parse: (text) => (TRUE.has(text) ? true : FALSE.has(text) ? false : undefined),
  format: String,
};

export function integer(unit: string, min: number, max: number): Kind<number> {
  return {
    allowed: `a whole number of ${unit} from ${min} to ${max}`,
    parse(text) {
      const value = /^\d{1,15}$/.test(text) ? Number(text) : Number.NaN;
      return value >= min && value <= max ? value : undefined;
    },
    format: String,
  };
}

/** The type of a size setting. Parsed and printed values are in bytes. */
export function size(minBytes: number, maxBytes: number): Kind<number> {
  return {
    allowed: `a size from ${formatSize(minBytes)} to ${formatSize(maxBytes)}, in bytes or with a unit such as KiB, MiB, GiB or GB`,
    parse(text) {
      const bytes = parseSize(text);
      return bytes !== undefined && bytes >= minBytes && bytes <= maxBytes ? bytes : undefined;
    },
    format: String,
  };
}

/** The type of a duration setting. Parsed values are in milliseconds. */
export function duration(minMs: number, maxMs: number): Kind<number> {
  return {
    allowed: `a duration from ${formatDurationMs(minMs)} to ${formatDurationMs(maxMs)}, written like 500ms, 5s or 1m30s`,
    parse(text) {
      const valueMs = parseDurationMs(text);
      return valueMs !== undefined && valueMs >= minMs && valueMs <= maxMs ? valueMs : undefined;
    },
    format: formatDurationMs,
  };
}

/** A listen address. Port 0 lets the operating system pick a free port, and is allowed only if `portMin` is 0. */
export function address(portMin: 0 | 1): Kind<string> {
  return {
    allowed: `host:port with a port from ${portMin} to 65535, such as localhost:8888, 10.0.0.1:8888 or [::1]:8888`,
    parse(text) {
      const parsed = parseAddress(text);
      return parsed !== undefined && parsed.port >= portMin ? formatAddress(parsed) : undefined;
    },
    format: String,
  };
}

const LIST_LENGTH_MAX = 64;

export const addressList: Kind<readonly string[]> = {
  allowed: `host:port of a member, or up to ${LIST_LENGTH_MAX} of them separated by commas`,
  parse(text) {
    const parts = text
      .split(',')
      .map((part) => part.trim())
      .filter((part) => part !== '');
    const parsed = parts.map(parseAddress);
    const isValid = parsed.every((one) => one !== undefined && one.host !== '' && one.port > 0);
    return isValid && parts.length > 0 && parts.length <= LIST_LENGTH_MAX ? parts : undefined;
  },
  format: (value) => value.join(','),
};

const ORIGIN = /^https?:\/\/[^\s/?#,]+$/i;

/** Origins of web pages as browsers send them: scheme, host and port. */
export const originList: Kind<readonly string[]> = {
  allowed: '* for all, or origins separated by commas, such as https://app.example.org',
  parse(text) {
    const parts = text.split(',').map((part) => part.trim().replace(/\/$/, ''));
    return parts.every((part) => part === '*' || ORIGIN.test(part)) ? parts : undefined;
  },
  format: (value) => value.join(','),
};

export function choice<T extends string>(...values: readonly T[]): Kind<T> {
  return {
    allowed: values.join(', '),
    parse: (text) => values.find((value) => value === text.toLowerCase()),
    format: String,
  };
}

export function text(description: string, pattern: RegExp): Kind<string> {
  return { allowed: description, parse: (value) => (pattern.test(value) ? value : undefined), format: String };
}

const HOST = /^(?:\*|[^\s/:?#,*]+|\[?[0-9A-Fa-f:.]+\]?)$/;

/** Host names and IP addresses without a port. */
export const hostList: Kind<readonly string[]> = {
  allowed: 'host names or IP addresses without a port, separated by commas',
  parse(given) {
    const parts = given.split(',').map((part) => part.trim().toLowerCase());
    return parts.every((part) => HOST.test(part)) ? parts.map((part) => part.replace(/^\[(.*)\]$/, '$1')) : undefined;
  },
  format: (value) => value.join(','),
};

/** A comma-separated list of non-empty strings. */
export function listOf(description: string): Kind<readonly string[]> {
  return {
    allowed: `${description}, separated by commas`,
    parse(given) {
      const parts = given.split(',').map((part) => part.trim());
      return parts.every((part) => part !== '') ? parts : undefined;
    },
    format: (value) => value.join(','),
  };
}
