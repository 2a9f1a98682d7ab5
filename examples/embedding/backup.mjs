import { createReadStream, createWriteStream, renameSync } from 'node:fs';
import { pipeline } from 'node:stream/promises';
import { inspectSnapshot, open, restore } from 'quorate';

function* piecesOf(snapshot) {
  try {
    // Copy each piece, which is valid only until the next one.
    for (let piece = snapshot.next(); piece !== undefined; piece = snapshot.next()) {
      yield Buffer.from(piece);
    }
  } finally {
    snapshot.release();
  }
}

const original = await open({ dir: './data' });
await original.kv.put('greeting', 'hello');
// A backup contains secrets, and replaces the last one only when it is complete.
const file = createWriteStream('./data.backup.new', { mode: 0o600, flush: true });
await pipeline(piecesOf(original.door.snapshot()), file);
renameSync('./data.backup.new', './data.backup');
await original.close();

console.log((await inspectSnapshot(createReadStream('./data.backup'))).keys); // => 1
await restore({
  source: createReadStream('./data.backup'),
  dir: './data-new',
  name: 'a',
  bumpRevision: 1_000_000,
});

const restored = await open({ dir: './data-new', name: 'a' });
console.log(String((await restored.kv.get('greeting'))?.value)); // => hello
await restored.close();
