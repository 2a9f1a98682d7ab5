/** Formats and looks up member ids. */

import type { MemberInfo } from '@quorate/member';
import { memberIdText } from '@quorate/replica';

export { memberIdText };

/**
 * Finds a member by hexadecimal id, decimal id or name. Returns undefined if there is no match or the id is ambiguous.
 */
export function findMember(members: readonly MemberInfo[], idOrName: string): MemberInfo | undefined {
  const wanted = idOrName.toLowerCase().replace(/^0x/, '');
  const found = members.filter(({ id }) => memberIdText(id) === wanted || String(id) === wanted);
  if (found.length > 0) return found.length === 1 ? found[0] : undefined;
  return members.find(({ name }) => name === idOrName);
}
