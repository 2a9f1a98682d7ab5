export default defineNitroPlugin((nitro) => {
  if (import.meta.prerender) return;

  getStore.start();
  nitro.hooks.hook('close', () => getStore.close());
});
