import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { open } from 'quorate';
import { createAdapter } from 'quorate/socket.io';
import { Server } from 'socket.io';

// Servers on several machines use connect() instead.
const store = await open({ dir: './data', shared: true });
const port = Number(process.argv[2] ?? 3000);
const page = readFileSync(new URL('index.html', import.meta.url));
const http = createServer((_request, response) => {
  response.setHeader('content-type', 'text/html').end(page);
});

const io = new Server(http, { adapter: createAdapter(store) });
io.on('connection', (socket) => {
  socket.on('chat', async (text) => {
    if (typeof text !== 'string' || text.length > 500) return;
    if (text.startsWith('/remind ')) {
      const reminder = { room: socket.id, text: text.slice('/remind '.length) };
      await store.queue('reminders').add(reminder, { delayMs: 2_000 }).catch(console.error);
    } else io.emit('chat', { text, via: `port ${port}` });
  });
});
http.listen(port, 'localhost', () => console.log(`http://localhost:${port}`));
