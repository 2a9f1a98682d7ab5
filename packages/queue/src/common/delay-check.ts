/** Checks how long a job is to wait. */
import type { Check } from '@quorate/store/arguments/checks';
import { checks } from '@quorate/store/arguments/store-checks';

/** The years 2023 to 2065 in milliseconds since 1970. Delays of 50 and 100 years, which mean "never", lie outside. */
const [DATE_MS_MIN, DATE_MS_MAX] = [1.7e12, 3e12];
const duration = checks.ttlMs(0);

/** Other queues take the time at which a job is due. As a duration, that time would put the job off for decades. */
export const delay: Check<number> = (name, value) => {
  const delayMs = value instanceof Date ? DATE_MS_MIN : duration(name, value);
  if (delayMs < DATE_MS_MIN || delayMs > DATE_MS_MAX) return delayMs;
  throw checks.invalidValue(name, value, 'a duration, not a date; pass Math.max(0, time - Date.now())');
};
