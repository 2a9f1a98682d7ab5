/** Puts a guard, such as auditing, around the services only while the guard is on. Otherwise calls keep their fast paths. */
import type { Served } from '../common/service.js';

/** `guard` must return the methods in their order. A stream always gets the guard, because a client keeps its stream while the guard is turned on. */
export function switched(
  served: readonly Served[],
  state: { readonly isOff?: boolean },
  guard: (served: readonly Served[]) => readonly Served[],
): readonly Served[] {
  const guarded = guard(served);
  return served.map((plain, index): Served => {
    if (plain.kind === 'stream') return guarded[index] as Served;
    const other = guarded[index] as typeof plain;
    const { direct } = plain;
    return {
      ...plain,
      direct: direct && ((request, call) => state.isOff === true && direct(request, call)),
      handler: (request, call, reply) => (state.isOff === true ? plain : other).handler(request, call, reply),
    };
  });
}
