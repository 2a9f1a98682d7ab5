import { StoreError } from 'quorate';
import { getStore } from './store.js';

export const dynamic = 'force-dynamic';

export default async function Page() {
  const store = await getStore();
  const visits = await store.kv.get('visits');
  // The route handler has opened the store, so this error comes from the route's copy of the package.
  const error = await store.kv.put('a', 'b', { ttl: 1 }).catch((thrown) => thrown);
  return <p>{`${visits.value} visits, ${error instanceof StoreError ? error.kind : 'an unknown error'}`}</p>;
}
