/**
 * Applies random events to the pods while clients write. An event kills pods (sometimes with volume loss), scales the
 * cluster or does a rolling restart. Sometimes the next event follows immediately, and sometimes the cluster gets time
 * to recover first.
 *
 * The events always leave the volumes of a majority of the members intact. Without that, no cluster could preserve
 * acknowledged writes.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { underLoad } from '../common/support.js';
import type { Pods } from './pods.js';

const SIZES: readonly number[] = [3, 4, 5];
const STEPS = 4;
const HURRY_MS_MAX = 1500;
const LOOK_EVERY_MS = 100;

/** Returns a seeded generator of numbers between 0 and 1 (mulberry32). */
function randomFrom(seed: number): () => number {
  // Scramble the seed, so that consecutive seeds do not produce similar first numbers.
  let state = Math.imul(seed, 0x85ebca6b);
  return () => {
    state = (state + 0x6d2b79f5) | 0;
    let mixed = Math.imul(state ^ (state >>> 15), 1 | state);
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
  };
}

/** Continuously checks that no pod belongs to another cluster. */
function watchForOthers(pods: Pods, clusterId: number): { readonly end: () => Promise<void> } {
  const over = new AbortController();
  const watched = (async () => {
    while (!over.signal.aborted) {
      for (const [member, status] of await pods.cluster.statuses()) {
        if (status === undefined || status.clusterId === clusterId) continue;
        throw new Error(`${member.name} belongs to cluster ${status.clusterId}, the others to ${clusterId}`);
      }
      await delay(LOOK_EVERY_MS);
    }
  })();
  // Avoid an unhandled rejection; end() reports the error later.
  watched.catch(() => {});
  return {
    end: () => {
      over.abort();
      return watched;
    },
  };
}

/**
 * Applies one random sequence of events to the pods and returns the events. Rejects if a write is lost or a second
 * cluster forms.
 */
export async function runSequence(pods: Pods, seed: number): Promise<readonly string[]> {
  const random = randomFrom(seed);
  const pick = <T>(from: readonly T[]): T => from[Math.floor(random() * from.length)] as T;
  const done: string[] = [];
  const clusterId = await pods.clusterId();
  const steps: readonly (() => Promise<void>)[] = [
    async () => {
      const size = pick(SIZES);
      done.push(`scale to ${size}`);
      await pods.scale(size);
    },
    async () => {
      const name = pick(pods.names);
      const losesVolume = random() < 0.5 && (await pods.isWhole());
      done.push(`kill ${name}${losesVolume ? ' with its volume' : ''}`);
      pods.kill(name, { losesVolume });
    },
    async () => {
      const lost = (await pods.isWhole()) && random() < 0.5 ? pick(pods.names) : '';
      done.push(`kill all${lost === '' ? '' : `, ${lost} with its volume`}`);
      for (const name of pods.names) pods.kill(name, { losesVolume: name === lost });
    },
    async () => {
      const name = pick(pods.names);
      done.push(`restart ${name}`);
      await pods.restart(name);
    },
  ];
  const watch = watchForOthers(pods, clusterId);
  const scenario = async (): Promise<void> => {
    for (let step = 0; step < STEPS; step += 1) {
      await pick(steps)();
      if (random() < 0.5) await pods.settle();
      else await delay(random() * HURRY_MS_MAX);
    }
    await pods.settle();
  };
  try {
    await underLoad(pods.cluster, scenario, { call: pods.caller });
  } catch (error) {
    throw new Error(`seed ${seed}: ${done.join('; ')}`, { cause: error });
  } finally {
    await watch.end();
  }
  return done;
}
