/**
 * Builds the web page: bundles and minifies the compiled modules of packages/ui, joins its style sheets, and compresses
 * every file.
 *
 * The result is one module that holds the files as strings (packages/ui/files.d.ts). The server imports that module at
 * the first request for the page, so the page goes wherever the server's code goes: into the package, the image and an
 * application's own bundle.
 */
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { brotliCompressSync, constants, gzipSync } from 'node:zlib';
import type { OutputChunk } from 'rolldown';
import { filesOf, ROOT, read } from './files.js';

const SOURCES = 'packages/ui/src';
const DIST = path.join(ROOT, 'packages', 'ui', 'dist');
export const PAGE_MODULE = path.join(DIST, 'files.js');
/** The licences of the libraries in the page. */
export const PAGE_LICENSES = path.join(DIST, 'licenses.txt');
/** The files and folders that the page is made from. */
export const PAGE_INPUTS = [path.join(ROOT, SOURCES), path.join(DIST, 'src')];

const TYPES: Readonly<Record<string, string>> = {
  '.css': 'text/css; charset=utf-8',
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.svg': 'image/svg+xml',
  '.txt': 'text/plain; charset=utf-8',
};

async function scripts(): Promise<OutputChunk[]> {
  const { rolldown } = await import('rolldown');
  const build = await rolldown({ input: path.join(DIST, 'src', 'main.js'), platform: 'browser' });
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

function packed(name: string, content: string): object {
  return {
    type: TYPES[path.extname(name)],
    gzip: gzipSync(content, { level: constants.Z_BEST_COMPRESSION }).toString('base64'),
    brotli: brotliCompressSync(content).toString('base64'),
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
  const table = Object.fromEntries([...files].map(([name, content]) => [name, packed(name, content)]));
  writeFileSync(PAGE_LICENSES, notices);
  writeFileSync(PAGE_MODULE, `export const PAGE_FILES = ${JSON.stringify(table, undefined, 1)};\n`);
}
