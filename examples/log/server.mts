import { once } from 'node:events';
import express, { type Request, type Response } from 'express';
import { open } from 'quorate';
import { type Log, logOf } from './log.mts';

/** Sends a log as server-sent events, from the entry after the request's Last-Event-ID. */
async function sendLog<Type>(log: Log<Type>, request: Request, response: Response) {
  const gone = new AbortController();
  const { signal } = gone;
  response.on('close', () => gone.abort());
  response.writeHead(200, { 'Content-Type': 'text/event-stream', 'Cache-Control': 'no-cache' });
  response.flushHeaders();
  try {
    for await (const entry of log.follow(request.get('Last-Event-ID'), { signal })) {
      const event = entry.isReset
        ? 'event: reset\nid:\ndata:'
        : `id: ${entry.id}\ndata: ${JSON.stringify(entry.value)}`;
      if (!response.write(`${event}\n\n`)) await once(response, 'drain', { signal });
    }
  } catch (error) {
    if (!signal.aborted) console.error(error); // the browser reconnects, and misses nothing
  }
  response.end();
}

const store = await open({ dir: './data' });
const progressOf = (task: string) => logOf<string>(store, task, { keepMs: 3_600_000 });
const app = express(); // check here that the caller may use this task

app.post('/tasks/:task/progress', express.text({ type: '*/*' }), async (request, response) => {
  const log = progressOf(request.params.task);
  response.json(await store.transact((tx) => log.append(tx, request.body ?? '')));
});
app.get('/tasks/:task/progress', (request, response) =>
  sendLog(progressOf(request.params.task), request, response),
);
app.listen(3000);
