// Uses each feature of an embedded store that syncs files of its own. Prints the value that each step finds.
import { createReadStream, mkdirSync, writeFileSync } from 'node:fs';
import { pathToFileURL } from 'node:url';
import { open, restore } from 'quorate';

async function show(step, options) {
  const store = await open(options);
  console.log(step, String((await store.kv.get('colour'))?.value));
  await store.close();
}

mkdirSync('bucket');
const backup = { url: pathToFileURL('bucket').href, keyFile: 'none', intervalMs: 100 };
const store = await open({ dir: 'original', backup });
await store.kv.put('colour', 'blue');
// A file of this size is also synced while it is written.
for (const key of 'abcdef') await store.kv.put(key, Buffer.alloc(1_000_000));
await store.saveSnapshot('embedded.db');
await store.close();

await show('directory', { dir: 'from-bucket', backup, restore: 'required', signal: AbortSignal.timeout(60_000) });

await restore({ source: createReadStream('embedded.db'), dir: 'from-file', name: 'a' });
await show('file', { dir: 'from-file', name: 'a' });

// A machine that dies leaves its lock file on a network volume.
const owner = { pid: 7, startTime: '1', boot: 'another boot', host: 'dead-machine', isLocal: false, isHeld: true };
writeFileSync('from-file/lock-7-1', JSON.stringify(owner));
await show('takeover', { dir: 'from-file', name: 'a' });
