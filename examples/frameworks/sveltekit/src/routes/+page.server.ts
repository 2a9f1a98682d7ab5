import { getStore } from '../lib/server/store';

export async function load() {
  const store = await getStore();
  const entry = await store.kv.get('visits');
  return { visits: String(entry?.value ?? 0) };
}
