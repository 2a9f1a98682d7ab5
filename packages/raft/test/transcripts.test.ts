/**
 * Runs the transcript tests. In a transcript file, lines that begin with "> " are commands, and the lines after them
 * are the expected output.
 *
 * Set REWRITE=1 to replace the expected output with the actual output. Review the diff before you commit it.
 */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { Interaction } from '../src/testing/index.js';

/** Tests run from dist/test, but the transcripts are in the source directory. */
const FOLDER = fileURLToPath(new URL('../../test/transcripts', import.meta.url));

function replay(text: string): string {
  const interaction = new Interaction();
  const lines: string[] = [];
  for (const line of text.split('\n')) {
    const isCommand = line.startsWith('> ');
    if (isCommand || line.startsWith('#') || line === '') lines.push(line);
    if (isCommand) lines.push(...interaction.run(line.slice(2)));
  }
  return lines.join('\n');
}

for (const name of readdirSync(FOLDER).toSorted()) {
  test(`Raft produces the recorded transcript ${name.replace('.txt', '')}`, () => {
    const path = join(FOLDER, name);
    const expected = readFileSync(path, 'utf8');
    assert.match(expected, /^# /, 'begins with a sentence that says the scenario');
    const actual = replay(expected);
    if (process.env['REWRITE'] === '1') writeFileSync(path, actual);
    else assert.equal(actual, expected);
  });
}
