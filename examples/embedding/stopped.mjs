import { open } from 'quorate';

const alerts = console; // your own logger, or your service for alerts

// The listener comes first, because open() can warn too.
process.on('warning', (warning) => alerts.error(warning));

const store = await open({ dir: './data-shop' });
void store.stopped.then((error) => {
  if (error === undefined) return; // the program has called close()
  alerts.error(`the store has stopped: ${error.message}`);
  process.exit(1); // the supervisor starts the program again
});

await store.close();
console.log(await store.stopped); // => undefined
