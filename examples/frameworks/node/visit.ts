import type { IncomingMessage, ServerResponse } from 'node:http';
import { getStore } from './store.ts';

export async function visit(_request: IncomingMessage, response: ServerResponse) {
  try {
    const store = await getStore();
    const visits = await store.kv.increment('visits');
    await store.queue('mail').add(visits);
    response.end(`visit v1 ${visits}`);
  } catch (error) {
    console.error(error);
    response.writeHead(500).end();
  }
}
