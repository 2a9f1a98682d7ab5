/**
 * Source maps for the bundles, so that `node --enable-source-maps` names the TypeScript files in stacks. Node.js reads
 * no map without that flag. To keep the package small, the maps give only files and lines: they hold no text, no names,
 * and one column for each line.
 */
import { existsSync, readFileSync } from 'node:fs';
import path from 'node:path';
import type { ExistingRawSourceMap, OutputOptions, Plugin } from 'rolldown';
import { ROOT } from './files.js';

const DIGITS = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/';

/**
 * Reads the numbers of a segment. Each digit has five bits and a flag for more digits, and a number's lowest bit is its
 * sign.
 */
function numbersOf(segment: string): readonly number[] {
  return Array.from(segment.match(/[g-z\d+/]*[A-Za-f]/g) ?? [], (digits) => {
    const bits = digits.split('').reduceRight((sum, digit) => 32 * sum + (DIGITS.indexOf(digit) % 32), 0);
    return bits % 2 === 0 ? bits / 2 : (1 - bits) / 2;
  });
}

function digitsOf(number: number): string {
  let digits = '';
  let bits = number < 0 ? 1 - 2 * number : 2 * number;
  for (; bits >= 32; bits >>= 5) digits += DIGITS[32 + (bits % 32)];
  return digits + DIGITS[bits];
}

/**
 * Keeps the segments at which a line of the source begins. A segment holds its distance from the last one, so the
 * dropped ones add up.
 */
function byLine(mappings: string): string {
  let distance = [0, 0, 0, 0];
  const lines = mappings.split(';').map((line) => {
    const kept: string[] = [];
    distance[0] = 0;
    for (const numbers of line.split(',').map(numbersOf)) {
      distance = distance.map((sum, index) => sum + (numbers[index] ?? 0));
      const [, files, sourceLines] = distance;
      if (numbers.length < 4 || (kept.length > 0 && files === 0 && sourceLines === 0)) continue;
      kept.push(distance.map(digitsOf).join(''));
      distance = [0, 0, 0, 0];
    }
    return kept.join();
  });

  return lines.join(';');
}

/**
 * Loads each compiled module with the compiler's map, so that the bundle's map leads on to the source, and thins the
 * bundle's map out.
 */
export const SOURCE_MAPS: Plugin = {
  name: 'source-maps',
  generateBundle(_options, files) {
    for (const file of Object.values(files)) {
      if (file.type !== 'asset' || !file.fileName.endsWith('.map')) continue;
      const { version, sources, mappings } = JSON.parse(String(file.source)) as ExistingRawSourceMap;
      file.source = JSON.stringify({ version, sources, names: [], mappings: byLine(mappings) });
    }
  },
  load: {
    filter: { id: /\.js$/ },
    handler: (file) =>
      existsSync(`${file}.map`) ? { code: readFileSync(file, 'utf8'), map: readFileSync(`${file}.map`, 'utf8') } : null,
  },
};

/**
 * A source has its path in the repository, below the root of the installed package:
 * `node_modules/quorate/packages/api/src/store.ts`.
 */
export const MAP_OPTIONS: OutputOptions = {
  sourcemap: true,
  sourcemapExcludeSources: true,
  sourcemapPathTransform: (source, map) =>
    `../../${path.relative(ROOT, path.resolve(path.dirname(map), source)).replaceAll(path.sep, '/')}`,
};
