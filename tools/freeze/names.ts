/** Lists a release's public names: those of its API report, and those that its entry points export at run time. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';

/** The report's file of types whose names are not public, and so may change. */
const UNEXPORTED = 'unexported.txt';

/** Returns the names by their section in the list of released names. */
export async function namesOf(report: string, programs: string): Promise<ReadonlyMap<string, readonly string[]>> {
  const sections = new Map<string, readonly string[]>();
  const files = readdirSync(report).filter((name) => name.endsWith('.txt') && name !== UNEXPORTED);
  for (const file of files.toSorted()) {
    const lines = readFileSync(path.join(report, file), 'utf8').split('\n');
    const names = lines
      .filter((line) => line !== '' && !line.startsWith('#'))
      .map((line) => line.replace(/\??: .*/, ''));
    sections.set(file, names);
    const bundle = path.join(programs, file.replace(/\.txt$/, '.js'));
    if (!existsSync(bundle)) continue;
    sections.set(path.basename(bundle), Object.keys((await import(pathToFileURL(bundle).href)) as object));
  }
  return sections;
}
