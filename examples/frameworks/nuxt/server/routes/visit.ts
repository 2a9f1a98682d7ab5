export default defineEventHandler(async () => {
  const store = await getStore();
  const visits = await store.kv.increment('visits');
  await store.queue('mail').add(visits);
  return `visit v1 ${visits}`;
});
