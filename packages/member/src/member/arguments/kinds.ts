/** The kinds of value that several of a member's options share. */

import { MEMBER_LIST_FULL_BYTES, NAME_CHARS_MAX, URLS_MAX } from '@quorate/replica';
import { type Check, checks } from '@quorate/store/arguments';
import { invalid } from '@quorate/store/common';
import { ADDRESS_CHARS_MAX } from '@quorate/transport/wire';

export const memberName: Check<string> = checks.kind(
  `a non-empty string of at most ${NAME_CHARS_MAX} characters`,
  (value) => typeof value === 'string' && value !== '' && value.length <= NAME_CHARS_MAX,
);

export const anyInteger: Check<number> = checks.integer(Number.MIN_SAFE_INTEGER);

export const urls: Check<readonly string[]> = checks.listOf(checks.text, 'a list of URLs');

/** Validates an address or URL that will be stored in the cluster's member list. */
export const publishedAddress: Check<string> = checks.kind(
  `a string of at most ${ADDRESS_CHARS_MAX} characters`,
  (value) => typeof value === 'string' && value.length <= ADDRESS_CHARS_MAX,
);

export const publishedUrls: Check<readonly string[]> = (name, value) => {
  const checked = checks.listOf(publishedAddress, 'a list of URLs')(name, value);
  if (checked.length > URLS_MAX) {
    throw invalid(`${name} has ${checked.length} URLs; the maximum is ${URLS_MAX}`);
  }
  return checked;
};

/** Refuses a `members` option whose encoded size is too large for the member list. */
export function requireMembersFit(bytes: number): void {
  if (bytes > MEMBER_LIST_FULL_BYTES) {
    throw invalid(
      `the member list is too long: names and addresses must total at most ${MEMBER_LIST_FULL_BYTES} bytes`,
    );
  }
}
