import { connection } from 'next/server';
import { getStore } from '@/lib/store';

export async function GET() {
  await connection(); // keeps the build from opening the store
  const store = await getStore();
  const visits = await store.kv.increment('visits');
  await store.queue('mail').add(visits);
  return new Response(`visit v1 ${visits}`);
}
