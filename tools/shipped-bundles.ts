/**
 * Copies the bundles for the package and the images. Their source maps let `node --enable-source-maps` name the
 * TypeScript files in stacks. To keep the package small, the copies give only files and lines: they hold no names, and
 * one column for each line.
 */
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { bundleListOf, PROGRAMS } from './bundle-files.js';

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

export function copyBundles(folder: string): void {
  mkdirSync(folder, { recursive: true });
  for (const name of ['programs', 'libraries'].flatMap((kind) =>
    readFileSync(bundleListOf(kind), 'utf8').split('\n'),
  )) {
    const [from, to] = [path.join(PROGRAMS, name), path.join(folder, name)];
    if (name.endsWith('.map')) {
      const { version, sources, mappings } = JSON.parse(readFileSync(from, 'utf8'));
      writeFileSync(to, JSON.stringify({ version, sources, names: [], mappings: byLine(mappings) }));
    } else copyFileSync(from, to);
  }
}
