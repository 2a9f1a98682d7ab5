/** Finds the known name that is nearest to a mistyped one, for "did you mean". */
import { editDistance } from '@quorate/api/common/nearest';

/** Returns the known name closest to `name`, ignoring case. Returns undefined if more than a third of the name would have to change. */
export function nearest(name: string, known: readonly string[]): string | undefined {
  let best: string | undefined;
  let bestDistance = Math.floor(name.length / 3) + 1;
  for (const candidate of known) {
    const distance = editDistance(name.toLowerCase(), candidate.toLowerCase());
    if (distance < bestDistance) {
      best = candidate;
      bestDistance = distance;
    }
  }
  return best;
}
