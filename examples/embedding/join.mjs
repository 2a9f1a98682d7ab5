import { open } from 'quorate';

const a = await open({ dir: './data-a', name: 'a', peer: { listen: 'localhost:21001' } });
const b = await open({
  dir: './data-b',
  name: 'b',
  peer: { listen: 'localhost:21002' },
  join: (request) => a.cluster.join(request), // usually over your own protocol
});
await b.ready();

console.log((await b.cluster.members()).length); // => 2
await Promise.all([a.close(), b.close()]);
