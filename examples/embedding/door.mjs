import { open } from 'quorate';

const member = await open({ dir: './data' });
await member.ready();

const operation = /** @type {const} */ ({
  kind: 'lease-grant',
  lease: 7n,
  ttlSeconds: 30,
  timeMs: 0,
});
const result = await new Promise((done) =>
  member.door.execute({ operation, limits: undefined }, done),
);

// The request can fail, for example without a leader. The store can also refuse the operation.
if (!result.ok) console.error(result.message);
else if (result.value.kind === 'error') console.error(result.value.code);
else console.log(result.value.ttlSeconds); // => 30
await member.close();
