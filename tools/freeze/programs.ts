/** Collects the bundles of `quorate`, `quorate-etcd` and `quorate/client`, minified, with the files that they load. */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { minifySync } from 'rolldown/utils';

const ENTRIES = ['quorate.js', 'quorate-etcd.js', 'client.js'];
const IMPORT = /\b(?:from |import |import\()"\.\/([^"]+)"/g;
/** The web page's assets are a quarter of the size, and load only when a browser asks for the page. */
const PAGE = /^\/\/ packages\/ui\/dist\/files\.js$/m;

export function programsOf(programs: string): ReadonlyMap<string, Buffer> {
  const files = new Map([['package.json', Buffer.from('{"type":"module"}')]]);
  const names = new Set(ENTRIES);
  for (const name of names) {
    const source = readFileSync(path.join(programs, name), 'utf8');
    if (PAGE.test(source)) continue;
    for (const [, imported = ''] of source.matchAll(IMPORT)) names.add(imported);
    // Classes and functions keep their names, which errors show.
    const mangle = { keepNames: { class: true, function: true } };
    const { code, errors } = minifySync(name, source, { module: name.endsWith('.js'), compress: false, mangle });
    if (errors.length > 0) throw new Error(`cannot minify ${name}: ${errors[0]?.message}`);
    files.set(`dist/programs/${name}`, Buffer.from(code));
  }
  return files;
}
