/** Serves the built site. VitePress's own server would listen on every interface. */
import { preview } from 'vite';

const server = await preview({
  configFile: false,
  appType: 'mpa',
  build: { outDir: 'tools/site/dist/site' },
  preview: { host: '127.0.0.1' },
});
console.log(`The manual is at ${server.resolvedUrls?.local[0]}; Ctrl-C stops the server`);
