export default defineNitroPlugin((nitro) => {
  if (import.meta.prerender) return;

  getStore.start();
  nitro.hooks.hook('close', () => getStore.close());

  const stop = () => getStore.close().then(() => process.exit());
  // A proxy or a stream may keep its connection, and so delay that hook.
  for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => setTimeout(stop, 5_000));
});
