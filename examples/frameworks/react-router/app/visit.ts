import { getStore } from './store.server';

export async function loader() {
  const store = await getStore();
  const visits = await store.kv.increment('visits');
  await store.queue('mail').add(visits);
  return new Response(`visit v1 ${visits}`);
}
