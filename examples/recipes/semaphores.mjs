import { open } from 'quorate';

const store = await open({ dir: './data' });

// Each upload could be another process. At most two run at a time.
function upload() {
  return store.semaphore('uploads', { count: 2 }, (permit) =>
    store.kv.increment('uploaded', { fence: permit }),
  );
}

await Promise.all([upload(), upload(), upload()]);
console.log(String((await store.kv.get('uploaded'))?.value)); // => 3
await store.close();
