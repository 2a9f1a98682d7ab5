import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { open } from 'quorate';

// The first member keeps the name and the directory that it had alone.
const members = [
  { name: 'default', dir: './data', listen: 'localhost:21001', joinPort: 21004 },
  { name: 'node2', dir: './data-2', listen: 'localhost:21002', joinPort: 21005 },
  { name: 'node3', dir: './data-3', listen: 'localhost:21003', joinPort: 21006 },
];
const own = members.find(({ name }) => name === process.env.MEMBER);
if (own === undefined) throw new Error('set MEMBER to default, node2 or node3');

// open() calls this function only while the data directory is empty.
async function join(request) {
  const body = JSON.stringify(request);
  for (const { joinPort } of members.filter((member) => member !== own)) {
    const options = { method: 'POST', body, signal: AbortSignal.timeout(10_000) };
    const response = await fetch(`http://localhost:${joinPort}`, options).catch(() => undefined);
    if (response?.ok) return JSON.parse(await response.text());
  }
  throw new Error('no other member has accepted the request to join');
}

const store = await open({ dir: own.dir, name: own.name, peer: { listen: own.listen }, join });
createServer((request, response) => {
  text(request)
    .then((body) => store.cluster.join(JSON.parse(body)))
    .then((result) => response.end(JSON.stringify(result)))
    .catch((error) => response.writeHead(503).end(String(error)));
}).listen(own.joinPort, 'localhost');

for (const signal of ['SIGINT', 'SIGTERM']) {
  process.on(signal, () => void store.close().then(() => process.exit()));
}

await store.ready();
console.error(`${own.name} is ready`);
