// Counts in the given data directory until it is killed, and prints each acknowledged number. The padding forces
// snapshots.
import { open } from 'quorate';

const { kv } = await open({ dir: process.argv[2], segmentBytes: 2 ** 20, snapshotLogBytesMin: 2 ** 20 });
for (;;) {
  await kv.put('padding', new Uint8Array(100_000));
  console.log(`counted ${await kv.increment('count')}.`);
}
