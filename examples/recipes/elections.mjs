import { open } from 'quorate';

const store = await open({ dir: './data' });

async function importAll(leadership) {
  // Any process can observe the election, also one that does not campaign.
  for await (const leader of store.leader('importer')) {
    console.log(leader?.name); // => process-1
    break;
  }
  // A new leader continues after the last page of the one before.
  const done = Number((await store.kv.get('import/page'))?.value ?? 0);
  for (let page = done + 1; page <= 3 && !leadership.signal.aborted; page += 1) {
    await store.kv.put('import/page', String(page), { fence: leadership });
  }
}

await store.lead('importer', importAll, { as: 'process-1' });
console.log(String((await store.kv.get('import/page'))?.value)); // => 3
await store.close();
