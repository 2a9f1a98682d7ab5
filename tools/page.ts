/**
 * Builds the web page: bundles and minifies the modules of packages/ui, joins its style sheets, and compresses
 * every file.
 *
 * The result is one module that holds the files as strings (packages/ui/files.d.ts). The server imports that module at
 * the first request for the page, so the page goes wherever the server's code goes: into the package, the image and an
 * application's own bundle.
 */
import { createHash } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import { brotliCompress, constants, gzipSync } from 'node:zlib';
import { type InputOptions, type OutputChunk, rolldown } from 'rolldown';
import { filesOf, ROOT, read } from './files.js';

const SOURCES = 'packages/ui/src';
const DIST = path.join(ROOT, 'packages', 'ui', 'dist');
export const PAGE_MODULE = path.join(DIST, 'files.js');
/** The licences of the libraries in the page. */
export const PAGE_LICENSES = path.join(DIST, 'licenses.txt');
/** Compiles TypeScript as tsconfig.base.json does. */
export const READING_SOURCES: InputOptions = {
  tsconfig: path.join(ROOT, 'tsconfig.base.json'),
  transform: { target: 'es2023', jsx: { runtime: 'automatic', importSource: 'preact' } },
};

const TYPES: Readonly<Record<string, string>> = {
  '.css': 'text/css; charset=utf-8',
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.svg': 'image/svg+xml',
  '.txt': 'text/plain; charset=utf-8',
};

async function scripts(): Promise<OutputChunk[]> {
  const build = await rolldown({
    input: path.join(ROOT, SOURCES, 'main.tsx'),
    ...READING_SOURCES,
    platform: 'browser',
  });
  const { output } = await build.generate({
    format: 'esm',
    minify: true,
    comments: false,
    entryFileNames: '[name]-[hash].js',
    chunkFileNames: '[name]-[hash].js',
  });
  await build.close();
  return output.filter((file) => file.type === 'chunk');
}

/** Joins all style sheets. The kit's come before those that build on them. */
function styles(): string {
  const own = ['kit', 'frame', 'pages'].flatMap((folder) => filesOf(`${SOURCES}/${folder}`, '.css').toSorted());
  return ['node_modules/uplot/dist/uPlot.min.css', ...own]
    .map(read)
    .join('\n')
    .replaceAll(/\/\*.*?\*\//gs, '')
    .replaceAll(/\s*\n\s*/g, ' ');
}

function licenses(chunks: readonly OutputChunk[]): string {
  const modules = chunks.flatMap(({ moduleIds }) => moduleIds.map((id) => id.replaceAll(path.sep, '/')));
  const folders = new Set(modules.flatMap((id) => /^.*\/node_modules\/(?:@[^/]+\/)?[^/]+/.exec(id) ?? []));
  const texts = [...folders].toSorted().map((folder) => {
    const text = (file: string): string => readFileSync(path.join(folder, file), 'utf8').trim();
    const { name, version } = JSON.parse(text('package.json')) as { name: string; version: string };
    const file = readdirSync(folder).find((one) => /^licen[cs]e/i.test(one));
    if (file === undefined) throw new Error(`${name} has no licence file, so the web page cannot include it`);
    return `==== ${name} ${version} ====\n\n${text(file)}\n`;
  });
  return ["Quorate's web page includes these libraries.\n", ...texts].join('\n');
}

function hashedName(name: string, content: string): string {
  return name.replace('.', `-${createHash('sha256').update(content).digest('hex').slice(0, 10)}.`);
}

async function packed(name: string, content: string): Promise<object> {
  return {
    type: TYPES[path.extname(name)],
    gzip: gzipSync(content, { level: constants.Z_BEST_COMPRESSION }).toString('base64'),
    brotli: (await promisify(brotliCompress)(content)).toString('base64'),
  };
}

export async function buildPage(): Promise<void> {
  const chunks = await scripts();
  const files = new Map(chunks.map(({ fileName, code }) => [fileName, code]));
  let html = read(`${SOURCES}/index.html`).replace('main.js', chunks.find(({ isEntry }) => isEntry)?.fileName ?? '');
  for (const [name, content] of Object.entries({ 'page.css': styles(), 'icon.svg': read(`${SOURCES}/icon.svg`) })) {
    files.set(hashedName(name, content), content);
    html = html.replace(name, hashedName(name, content));
  }
  const notices = licenses(chunks);
  files.set('index.html', html).set('licenses.txt', notices);

  const rows = [...files].map(async ([name, content]) => [name, await packed(name, content)] as const);
  const table = Object.fromEntries(await Promise.all(rows));
  mkdirSync(DIST, { recursive: true });
  writeFileSync(PAGE_LICENSES, notices);
  writeFileSync(PAGE_MODULE, `export const PAGE_FILES = ${JSON.stringify(table, undefined, 1)};\n`);
}
