import { getStore } from '../../lib/server/store';

export async function GET() {
  const store = await getStore();
  const visits = await store.kv.increment('visits');
  await store.queue('mail').add(visits);
  return new Response(`visit v1 ${visits}`);
}
