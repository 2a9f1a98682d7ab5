import { mkdirSync, rmSync } from 'node:fs';
import { pathToFileURL } from 'node:url';
import { open } from 'quorate';

// In production:
// { url: 's3://my-bucket/my-app', keyFile: './backup.key', s3: { region: 'eu-central-1' } }
mkdirSync('./backup', { recursive: true });
const backup = { url: pathToFileURL('./backup').href, keyFile: 'none', intervalMs: 100 };

const first = await open({ dir: './data', backup, restore: 'if-empty' });
await first.kv.put('greeting', 'hello');
await first.close(); // uploads the rest
rmSync('./data', { recursive: true }); // the disk is lost

const second = await open({ dir: './data', backup, restore: 'required' });
console.log(String((await second.kv.get('greeting'))?.value)); // => hello
await second.close();
