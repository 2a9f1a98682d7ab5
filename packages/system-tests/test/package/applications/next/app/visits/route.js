import { getStore } from '../store.js';

export async function POST() {
  const store = await getStore();
  return Response.json(await store.lock('visits', () => store.kv.increment('visits')));
}
