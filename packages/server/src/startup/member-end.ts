/** Lets the server await the end of its member. Reading `stopped` would count as the program's handler of a stop. */
import type { Member } from '@quorate/replica';

export function endOf(member: Pick<Member, 'ended' | 'stopped'>): Member['stopped'] {
  return member.ended ?? member.stopped;
}
