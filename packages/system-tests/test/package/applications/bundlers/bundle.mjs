/**
 * Bundles tour.mjs for Node.js, with a bundler's default settings:
 * `node bundle.mjs BUNDLER esm|cjs DIRECTORY [minify]`.
 */
import path from 'node:path';

const [bundler, format, directory, mode] = process.argv.slice(2);
const minify = mode === 'minify';
const name = format === 'esm' ? 'tour.mjs' : 'tour.cjs';

const bundlers = {
  async esbuild({ build }) {
    const outfile = path.join(directory, name);
    const { warnings } = await build({
      entryPoints: ['tour.mjs'],
      bundle: true,
      platform: 'node',
      format,
      minify,
      outfile,
    });
    return warnings.map(({ text }) => text);
  },
  async rolldown({ build }) {
    const warnings = [];
    const output = {
      dir: directory,
      entryFileNames: name,
      chunkFileNames: `[hash]${path.extname(name)}`,
      format,
      minify,
    };
    await build({ input: 'tour.mjs', platform: 'node', output, onwarn: ({ message }) => warnings.push(message) });
    return warnings;
  },
  async webpack({ default: webpack }) {
    const module = format === 'esm';
    const options = {
      entry: './tour.mjs',
      target: 'node20',
      mode: 'production',
      optimization: { minimize: minify },
      experiments: { outputModule: module },
      output: { path: directory, filename: name, module },
    };
    const stats = await new Promise((resolve, reject) => {
      webpack(options, (error, result) => (error ? reject(error) : resolve(result)));
    });
    return [...stats.compilation.errors, ...stats.compilation.warnings].map(({ message }) => message);
  },
};

for (const warning of await bundlers[bundler](await import(bundler))) console.log(warning);
