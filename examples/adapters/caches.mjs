import { Keyv } from 'keyv';
import { open } from 'quorate';
import { KeyvStore } from 'quorate/keyv';
import { storageDriver } from 'quorate/unstorage';
import { createStorage } from 'unstorage';

const store = await open({ dir: './data' });

const keyv = new Keyv(new KeyvStore(store, { bytesMax: 64 * 2 ** 20 }));
await keyv.set('weather', { degrees: 21 }, 60_000);
console.log(await keyv.get('weather')); // => { degrees: 21 }

const storage = createStorage({ driver: storageDriver(store) });
await storage.setItem('users:ada', { admin: true }, { ttl: 60 });
console.log(await storage.getKeys('users')); // => [ 'users:ada' ]

await store.close();
