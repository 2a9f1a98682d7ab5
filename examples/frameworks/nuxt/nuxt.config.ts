export default defineNuxtConfig({
  compatibilityDate: '2025-07-15',
  routeRules: { '/about': { prerender: true } },
});
