/** Regenerates the sources. Run it after changing api/*.proto: `node packages/proto/dist/generator/main.js`. */
import { writeFileSync } from 'node:fs';
import { generatedFiles } from './files.js';

for (const [file, text] of generatedFiles()) writeFileSync(file, text);
