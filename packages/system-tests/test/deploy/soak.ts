/**
 * Runs many random sequences of pod events, one after another on the same cluster:
 *
 *     node packages/system-tests/dist/test/deploy/soak.js --sequences 100 --seed 1 [--secure]
 *
 * The pods use the chart's environment, except that absent members are removed sooner and the key limit is higher.
 */
import { parseArgs } from 'node:util';
import { Pods } from './pods.js';
import { Release, VALUES } from './release.js';
import { runSequence } from './sequences.js';
import { Tool } from './tools.js';

const { values } = parseArgs({
  options: {
    sequences: { type: 'string', default: '100' },
    seed: { type: 'string', default: '1' },
    secure: { type: 'boolean' },
  },
});
const first = Number(values.seed);
const begunMs = performance.now();
const release = await Release.open(new Tool('helm'));
await release.install(...VALUES[values.secure === true ? 'with TLS and users' : 'plain']);
const pods = await Pods.start(release, {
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
  release.close();
}
