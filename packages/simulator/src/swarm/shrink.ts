/**
 * Shrinks a failing run by removing parts of its scenario one at a time. A removal is kept if the run still violates
 * the same rule. The result may not be minimal, but it shows which faults are needed.
 */
import type { FaultName, Scenario } from '../world/scenario.js';
import { type RunResult, run } from './run.js';

/** Maximum number of shrink attempts. Each costs as much as the failing run. */
const TRIES_MAX = 40;

/** The parts of a failing run that can be made smaller. */
export interface Shrinkable {
  readonly seed: number;
  readonly scenario: Pick<Scenario, 'faults' | 'members' | 'stormMs'>;
  readonly failure: RunResult['failure'];
}

export interface Shrunk<R extends Shrinkable = RunResult> {
  readonly change: Partial<Scenario>;
  readonly result: R;
  readonly tries: number;
}

/**
 * Searches for a simpler scenario that reproduces a run's failure. `given` holds the failed run's scenario overrides.
 * The callback `again` reruns the same seed with other overrides.
 */
export function shrinkBy<R extends Shrinkable>(
  failed: R,
  given: Partial<Scenario>,
  again: (change: Partial<Scenario>) => R,
): Shrunk<R> {
  const search = simplerRuns(failed, given);
  for (let step = search.next(); ; step = search.next(again(step.value))) if (step.done === true) return step.value;
}

/** Yields scenario overrides to try. The caller runs each candidate and passes the result to next(). */
export function* simplerRuns<R extends Shrinkable>(
  failed: R,
  given: Partial<Scenario>,
): Generator<Partial<Scenario>, Shrunk<R>, R> {
  let best: Shrunk<R> = { change: given, result: failed, tries: 0 };
  let tries = 0;
  for (const simpler of simplifications(failed.scenario)) {
    if (tries >= TRIES_MAX) break;
    const simplification = simpler(best.result.scenario);
    // Skip a simplification if it changes a setting that this scenario does not have.
    if (!Object.keys(simplification).every((name) => name in failed.scenario)) continue;

    const change = { ...best.change, ...simplification };
    tries += 1;
    const result = yield change;
    if (result.failure?.rule === failed.failure?.rule) best = { change, result, tries };
  }
  return { ...best, tries };
}

/** Searches for a simpler scenario that reproduces the failure of a cluster simulation. */
export function shrink(failed: RunResult, given: Partial<Scenario> = {}): Shrunk {
  return shrinkBy(failed, given, (change) => run({ seed: failed.seed, change }));
}

type Simplification = (scenario: Shrinkable['scenario']) => Partial<Scenario>;

function simplifications({ faults, members, stormMs }: Shrinkable['scenario']): readonly Simplification[] {
  return [
    () => ({ faults: {} }),
    () => ({ plan: 'none' }),
    ...(Object.keys(faults) as FaultName[]).map(without),
    () => ({ dateJumps: 0 }),
    () => ({ authChanges: 0 }),
    () => ({ clientClockErrorMs: 0 }),
    () => ({ dropChance: 0 }),
    () => ({ duplicateChance: 0 }),
    () => ({ clockSkew: 0 }),
    () => ({ limits: {} }),
    () => ({ keys: 1 }),
    () => ({ clients: 1 }),
    () => ({ clients: 2 }),
    ...(members > 3 ? [(): Partial<Scenario> => ({ members: 3 })] : []),
    () => ({ stormMs: stormMs / 2 }),
    () => ({ stormMs: stormMs / 4 }),
    () => ({ valueBytesMax: 8 }),
    () => ({ reads: 'safe' }),
  ];
}

function without(name: FaultName): Simplification {
  return ({ faults }) => ({ faults: Object.fromEntries(Object.entries(faults).filter(([other]) => other !== name)) });
}
