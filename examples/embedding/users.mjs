import { open } from 'quorate';

const store = await open({
  dir: './data',
  auth: {
    rootPassword: 'a good password',
    // A permission has a prefix, a key, or from and to.
    roles: [{ name: 'worker', permissions: [{ access: 'readwrite', prefix: 'jobs/' }] }],
    users: [{ name: 'anna', password: 'another password', roles: ['worker'] }],
  },
});

const anna = store.auth.kvOf('anna'); // store.kv has every permission
await anna.put('jobs/1', 'x');
await anna.put('config/app', 'x').catch((error) => console.log(error.kind)); // => denied
await store.close();
