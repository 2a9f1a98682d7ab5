/**
 * Runs many random sequences of pod events, one after another on the same cluster:
 *
 *     node packages/server/dist/test/deploy/soak.js --sequences 100 --seed 1
 *
 * The pods use the chart's environment, except that absent members are removed sooner and the key limit is higher.
 */
import path from 'node:path';
import { parseArgs } from 'node:util';
import { Pods } from './pods.js';
import { runSequence } from './sequences.js';
import { DEPLOY } from './tools.js';

const { values } = parseArgs({
  options: { sequences: { type: 'string', default: '100' }, seed: { type: 'string', default: '1' } },
});
const first = Number(values.seed);
const begunMs = performance.now();
const pods = await Pods.start(path.join(DEPLOY, 'kubernetes.yaml'), {
  QUORATE_REMOVE_ABSENT_AFTER: '5s',
  SERVICE_MAX_MAP_SIZE: '1000000',
});
try {
  await pods.settle();
  for (let seed = first; seed < first + Number(values.sequences); seed += 1) {
    const done = await runSequence(pods, seed);
    process.stdout.write(`${Math.round((performance.now() - begunMs) / 1000)} s, seed ${seed}: ${done.join('; ')}\n`);
  }
  process.stdout.write(`${values.sequences} sequences: no acknowledged write lost, one cluster\n`);
} finally {
  await pods.stop();
}
