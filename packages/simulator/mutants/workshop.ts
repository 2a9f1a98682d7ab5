/**
 * Copies the compiled packages to a temporary directory, and applies one mutant at a time to that copy. The working
 * tree does not change.
 *
 *     <temporary>/packages/raft, replica, simulator ...     compiled, with their tests
 *     <temporary>/node_modules/@quorate/*                   links to these
 */
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Mutant } from './mutant.js';

/** The repository root. This file runs from packages/simulator/dist/mutants. */
export const ROOT: string = path.resolve(path.dirname(fileURLToPath(import.meta.url)), '..', '..', '..', '..');

/** The files and directories of a package that its tests need. */
const PARTS = ['package.json', 'dist/src', 'dist/test', 'test'] as const;
/**
 * Returns the mutated text of each file that the mutant edits. Throws if an edit does not match the compiled code under
 * `root`.
 */
export function changedFiles(root: string, { name, edits }: Mutant): ReadonlyMap<string, string> {
  const texts = new Map<string, string>();
  for (const { file, find, replace } of edits) {
    const before = texts.get(file) ?? readFileSync(path.join(root, file), 'utf8');
    const parts = before.split(find);
    if (parts.length !== 2) throw new Error(`mutant ${name}: ${parts.length - 1} places in ${file} hold "${find}"`);
    texts.set(file, parts.join(replace));
  }
  return texts;
}

export class Workshop {
  readonly folder: string;
  readonly #originals = new Map<string, string>();

  constructor() {
    this.folder = mkdtempSync(path.join(tmpdir(), 'quorate-mutants-'));
    // The tests' helpers read the list of workspaces.
    cpSync(path.join(ROOT, 'package.json'), path.join(this.folder, 'package.json'));

    const modules = path.join(this.folder, 'node_modules');
    const link = (to: string, name: string): void => {
      mkdirSync(path.dirname(path.join(modules, name)), { recursive: true });
      symlinkSync(to, path.join(modules, name));
    };

    for (const folder of readdirSync(path.join(ROOT, 'packages'))) {
      if (!existsSync(path.join(ROOT, 'packages', folder, 'package.json'))) continue;
      const copy = path.join(this.folder, 'packages', folder);
      for (const part of PARTS) {
        const original = path.join(ROOT, 'packages', folder, part);
        if (existsSync(original)) cpSync(original, path.join(copy, part), { recursive: true });
      }
      link(copy, `@quorate/${folder}`);
    }

    for (const name of readdirSync(path.join(ROOT, 'node_modules'))) {
      if (name !== '@quorate') link(path.join(ROOT, 'node_modules', name), name);
    }
  }

  /** Reverts the previous mutant's edits and applies the given mutant's edits. */
  plant(mutant: Mutant): void {
    this.revert();
    for (const [file, text] of changedFiles(this.folder, mutant)) {
      const at = path.join(this.folder, file);
      this.#originals.set(at, readFileSync(at, 'utf8'));
      writeFileSync(at, text);
    }
  }

  revert(): void {
    for (const [at, text] of this.#originals) writeFileSync(at, text);
    this.#originals.clear();
  }

  remove(): void {
    rmSync(this.folder, { recursive: true, force: true });
  }
}
