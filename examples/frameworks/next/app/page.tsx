import { connection } from 'next/server';
import { Suspense } from 'react';
import { getStore } from '@/lib/store';

async function Visits() {
  await connection(); // keeps the build from opening the store
  const store = await getStore();
  const entry = await store.kv.get('visits');
  return <p>{`${entry?.value ?? 0} visits`}</p>;
}

export default function Home() {
  return (
    <Suspense fallback={<p>Counting</p>}>
      <Visits />
    </Suspense>
  );
}
