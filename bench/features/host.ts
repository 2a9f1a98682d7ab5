/** Hosts a shared data directory: `node host.js LIBRARY DIRECTORY`. */
import { pathToFileURL } from 'node:url';

const [library = '', dir] = process.argv.slice(2);
await (await import(pathToFileURL(library).href)).open({ dir, shared: true });
console.log('hosting');
