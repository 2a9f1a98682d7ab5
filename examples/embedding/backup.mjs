import { createReadStream, createWriteStream } from 'node:fs';
import { pipeline } from 'node:stream/promises';
import { inspectSnapshot, open, restore } from 'quorate';

function* piecesOf(snapshot) {
  try {
    // Copy each piece, which is valid only until the next one.
    for (let piece = snapshot.next(); piece !== undefined; piece = snapshot.next())
      yield Buffer.from(piece);
  } finally {
    snapshot.release();
  }
}

const original = await open({ dir: './data' });
await original.kv.put('greeting', 'hello');
await pipeline(piecesOf(original.door.snapshot()), createWriteStream('./data.backup'));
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
