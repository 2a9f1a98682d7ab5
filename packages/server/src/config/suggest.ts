/** Finds the known name that is nearest to a mistyped one. */
import { editDistance } from '@quorate/api/common/nearest';

/** Returns the closest known name, or undefined if more than a third of the typed characters would have to change. */
export function nearest(name: string, known: readonly string[]): string | undefined {
  let best: string | undefined;
  let bestDistance = Math.floor(name.length / 3) + 1;
  for (const candidate of known) {
    const distance = editDistance(name, candidate);
    if (distance < bestDistance) {
      best = candidate;
      bestDistance = distance;
    }
  }
  return best;
}
