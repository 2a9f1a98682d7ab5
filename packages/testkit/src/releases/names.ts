/** Reads, extends and formats the list of all public names that a release has had. */
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { compareVersions, type ReleaseVersion } from './frozen.js';

export interface ReleasedNames {
  /** The releases that the list covers, including those that added no name. */
  readonly releases: readonly ReleaseVersion[];
  /** The first release of each name, by section. */
  readonly sections: ReadonlyMap<string, ReadonlyMap<string, ReleaseVersion>>;
}

export const NAMES_FILE: string = fileURLToPath(
  new URL('../../../../../api-report/released/names.txt', import.meta.url),
);

const HEADER = `# The public names of all releases, by the file of the report that must still have them.
# A section NAME.js lists what that entry point exports at run time.
# Each line begins with the first of these releases that had the name.
`;

export function releasedNames(text: string = readFileSync(NAMES_FILE, 'utf8')): ReleasedNames {
  const [first = '', ...lines] = text.split(/\r?\n/).filter((line) => line !== '' && !line.startsWith('#'));
  const sections = new Map<string, Map<string, ReleaseVersion>>();
  let names = new Map<string, ReleaseVersion>();
  for (const line of lines) {
    const space = line.indexOf(' ');
    if (line.startsWith('[')) sections.set(line.slice(1, -1), (names = new Map()));
    else names.set(line.slice(space + 1), line.slice(0, space) as ReleaseVersion);
  }
  return { releases: first.split(' ') as ReleaseVersion[], sections };
}

/**
 * Adds a release's names, given by section. A release that is frozen again before its publication replaces its own
 * additions.
 */
export function withRelease(
  list: ReleasedNames,
  version: ReleaseVersion,
  added: ReadonlyMap<string, readonly string[]>,
): ReleasedNames {
  const sections = new Map<string, Map<string, ReleaseVersion>>();
  for (const title of new Set([...list.sections.keys(), ...added.keys()])) {
    const names = new Map([...(list.sections.get(title) ?? [])].filter(([, since]) => since !== version));
    for (const name of added.get(title) ?? []) {
      const since = names.get(name);
      if (since === undefined || compareVersions(version, since) < 0) names.set(name, version);
    }
    if (names.size > 0) sections.set(title, names);
  }
  return { releases: [...new Set([...list.releases, version])].toSorted(compareVersions), sections };
}

export function formatNames({ releases, sections }: ReleasedNames): string {
  let text = `${HEADER}${releases.join(' ')}\n`;
  for (const [title, names] of sections) {
    text += `\n[${title}]\n`;
    for (const name of [...names.keys()].toSorted()) text += `${names.get(name)} ${name}\n`;
  }
  return text;
}
