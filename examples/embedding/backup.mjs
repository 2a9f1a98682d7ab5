import { createReadStream } from 'node:fs';
import { open, restore } from 'quorate';

const original = await open({ dir: './data' });
await original.kv.put('greeting', 'hello');
const file = `./data-${new Date().toISOString().replaceAll(':', '')}.backup`;
const saved = await original.saveSnapshot(file);
console.log(saved.keys); // => 1
await original.close();

await restore({ source: createReadStream(file), dir: './data-new', name: 'a' });

const restored = await open({ dir: './data-new', name: 'a' });
console.log(String((await restored.kv.get('greeting'))?.value)); // => hello
await restored.close();
