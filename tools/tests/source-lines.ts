/**
 * Translates the stack traces of a failure into TypeScript files and lines. Node.js's `--enable-source-maps` would slow
 * down every run, and would miss the stack traces that a test's child processes print.
 */
import { readFileSync } from 'node:fs';
import { SourceMap, type SourceMapPayload } from 'node:module';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { ROOT } from '../files.js';

const POSITION = /(file:\/\/\S+?\.m?js):(\d+):(\d+)/g;

function readMap(url: string): SourceMap | undefined {
  try {
    return new SourceMap(JSON.parse(readFileSync(new URL(`${url}.map`), 'utf8')) as SourceMapPayload);
  } catch {
    return undefined;
  }
}

/** Replaces each position in compiled code. A position in a file without a source map stays. */
export function withSourceLines(text: string): string {
  return text.replaceAll(POSITION, (position: string, url: string, line: string, column: string) => {
    const entry = readMap(url)?.findEntry(Number(line) - 1, Number(column) - 1);
    if (entry === undefined || !('originalSource' in entry) || entry.originalSource === undefined) return position;

    // A bundle's map names its sources from the root of the installed package (bundle.ts).
    const source = entry.originalSource.startsWith('../../packages/')
      ? entry.originalSource.replace('../../', '')
      : path.relative(ROOT, fileURLToPath(new URL(entry.originalSource, url)));
    return `${source}:${entry.originalLine + 1}:${entry.originalColumn + 1}`;
  });
}
