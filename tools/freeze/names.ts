/** Lists a release's public names: those of its API report, and those that its entry points export at run time. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';

/** The report's file of types whose names are not public, and so may change. */
const UNEXPORTED = 'unexported.txt';

function section(title: string, names: readonly string[]): string {
  return `\n[${title}]\n${[...new Set(names)].toSorted().join('\n')}\n`;
}

export async function namesOf(version: string, report: string, programs: string): Promise<string> {
  let text = `# The public names of release ${version}, by the file of the report that must still have them.
# A section NAME.js lists what that entry point exports at run time.
`;
  const files = readdirSync(report).filter((name) => name.endsWith('.txt') && name !== UNEXPORTED);
  for (const file of files.toSorted()) {
    const lines = readFileSync(path.join(report, file), 'utf8').split('\n');
    const names = lines
      .filter((line) => line !== '' && !line.startsWith('#'))
      .map((line) => line.replace(/\??: .*/, ''));
    text += section(file, names);
    const bundle = path.join(programs, file.replace(/\.txt$/, '.js'));
    if (!existsSync(bundle)) continue;
    text += section(path.basename(bundle), Object.keys((await import(pathToFileURL(bundle).href)) as object));
  }
  return text;
}
