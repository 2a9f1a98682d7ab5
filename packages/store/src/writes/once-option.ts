/** The option `once`: its check, the digest of its input, and the lifetime of its markers. */
import type { Check, OptionChecks } from '../arguments/checks.js';
import { checks } from '../arguments/store-checks.js';
import { isObject } from '../arguments/values.js';
import { invalid } from '../common/errors.js';
import { jsonOf } from '../common/json.js';
import { octets } from '../common/octets.js';

/**
 * An idempotency key with its options. A string stands for `{ id }`. An id with `keepMs` or `input` names one write,
 * so a write to other keys rejects with the code `input-differs`.
 */
export interface OnceOptions {
  /** The idempotency key, such as a request's `Idempotency-Key` header. */
  readonly id: string;
  /** Milliseconds for which the store remembers the id at least, up to 30 days. Default: ten minutes. */
  readonly keepMs?: number | undefined;
  /**
   * The request's content: a JSON value, or `undefined`. If the id was used with another input, the call rejects with
   * the code `input-differs`, and writes nothing. The order of an object's keys does not matter.
   */
  readonly input?: unknown;
}

const KEEP_MS_DEFAULT = 600_000;
/** The leader's limit for a marker's lease (once-limits.ts in @quorate/replica) must cover this time. */
const KEEP_MS_MAX = 30 * 86_400_000;

/** A request has an id about ten times, so a longer one would take much memory before the store could refuse it. */
const ID_CHARS_MAX = 65_536;

const checkId: Check<string> = (name, value) => {
  const id = checks.name(name, value);
  if (id.length <= ID_CHARS_MAX) return id;
  throw invalid(`${name} has ${id.length} characters; allowed: ${ID_CHARS_MAX}`);
};

const ONCE_CHECKS: OptionChecks<OnceOptions> = {
  id: checkId,
  keepMs: checks.kind(
    `a number of milliseconds from 1 to ${KEEP_MS_MAX} (30 days)`,
    (value) => typeof value === 'number' && value >= 1 && value <= KEEP_MS_MAX,
  ),
  input: (_, value) => JSON.parse(jsonOf('once.input', value), withSortedKeys),
};

export const checkOnce: Check<string | OnceOptions> = (name, value) => {
  if (!isObject(value)) return checkId(name, value);
  const checked = checks.optionsOf(name, value, ONCE_CHECKS);
  return { ...checked, id: checkId(`${name}.id`, checked.id) };
};

function withSortedKeys(_: string, value: unknown): unknown {
  if (!isObject(value)) return value;
  return Object.fromEntries(Object.entries(value).toSorted(([one], [other]) => (one < other ? -1 : 1)));
}

export function onceOptionsOf(once: string | OnceOptions): OnceOptions {
  return typeof once === 'string' ? { id: once } : once;
}

/** Returns the SHA-256 of a checked input. Web Crypto would take real time, so Node.js uses its own function. */
export async function digestOfInput(input: unknown): Promise<Uint8Array> {
  const json = octets(JSON.stringify(input) ?? '');
  const hash = globalThis.process?.getBuiltinModule?.('node:crypto')?.createHash('sha256');
  if (hash !== undefined) return hash.update(json).digest();
  return new Uint8Array(await crypto.subtle.digest('SHA-256', Uint8Array.from(json)));
}

/**
 * Returns the shortest lifetime of a marker, and the period during which markers share a lease. `keepMs` is rounded up
 * by at most a twentieth, so that a program that computes it for each call needs only a few leases.
 */
export function lifetimeOf(keepMs: number = KEEP_MS_DEFAULT): { readonly minMs: number; readonly periodMs: number } {
  let minMs = KEEP_MS_DEFAULT;
  while (minMs < keepMs) minMs = Math.ceil(minMs * 1.05);
  return { minMs, periodMs: Math.max(KEEP_MS_DEFAULT, Math.ceil(minMs / 20)) };
}
