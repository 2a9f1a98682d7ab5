/** The options that every call of a Client has, and the check of a member's id. */
import type { Check, OptionChecks } from '@quorate/store/arguments';
import { checks } from '@quorate/store/arguments';
import { invalid } from '@quorate/store/common';
import { originOf } from './endpoints.js';

export interface ClientCallOptions {
  /**
   * Timeout in milliseconds, including retries. Default: the client's `callTimeoutMs`. For a stream, the default limits
   * only the time to open it.
   */
  readonly deadlineMs?: number | undefined;
  /** Cancels the call when aborted. */
  readonly signal?: AbortSignal | undefined;
  /** Metadata of the gRPC call. */
  readonly metadata?: Readonly<Record<string, string>> | undefined;
  /** Sends the call to this endpoint only, such as `127.0.0.1:2379`. Default: any endpoint. */
  readonly endpoint?: string | undefined;
}

export const memberId: Check<bigint> = checks.kind(
  'a 64-bit bigint, such as 5n',
  (value) => typeof value === 'bigint' && BigInt.asUintN(64, value) === value,
);

const METADATA_NAME = /^[\w.-]+$/;
const METADATA_VALUE = /^[\x20-\x7e]*$/;

const metadata: Check<Readonly<Record<string, string>>> = (name, value) => {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) {
    throw checks.invalidValue(name, value, "an object of strings, such as { hasleader: 'true' }");
  }

  const entries = Object.entries(value);
  for (const [header, content] of entries) {
    if (!METADATA_NAME.test(header)) {
      throw checks.invalidValue(`a name in ${name}`, header, 'letters, digits, and . _ -');
    }
    // Error messages omit the value, which may be a password.
    if (!METADATA_VALUE.test(checks.text(`${name}.${header}`, content))) {
      throw invalid(`${name}.${header} must contain only printable ASCII characters`);
    }
  }
  return Object.fromEntries(entries) as Record<string, string>;
};

/** Validates a timeout. Negative values are allowed and make the call fail with DEADLINE_EXCEEDED. */
const milliseconds: Check<number> = (name, value) => {
  if (typeof value !== 'number' || Number.isNaN(value)) {
    throw checks.invalidValue(name, value, 'a number of milliseconds');
  }
  return value;
};

/** Validators for the options common to all calls. */
export const CALL_CHECKS: OptionChecks<ClientCallOptions> = {
  deadlineMs: milliseconds,
  signal: checks.signal,
  metadata,
  endpoint: originOf,
};
