/**
 * Prints the changelog's section for a tag: `node tools/dist/release-notes.js v1.2.3`. Run it in the root of the
 * repository.
 *
 * Fails unless the package, the chart and the changelog's first section all have the tag's version.
 */
import { readFileSync } from 'node:fs';
import { parse } from 'yaml';

const CHART = 'deploy/helm/quorate/Chart.yaml';
/** The target of a Markdown link to a file of the repository. */
const RELATIVE_LINK = /(?<=\]\()(?!\w+:|#)[^)\s]+/g;

function fail(problems: readonly string[]): never {
  for (const problem of problems) console.error(problem);
  process.exit(1);
}

const [tag = ''] = process.argv.slice(2);
const version = /^v(\d+\.\d+\.\d+)$/.exec(tag)?.[1] ?? fail([`the tag must have the form v1.2.3, not '${tag}'`]);

const manifest = JSON.parse(readFileSync('package.json', 'utf8')) as { readonly version?: string };
const chart = parse(readFileSync(CHART, 'utf8')) as { readonly version?: string; readonly appVersion?: string };
const [, section = ''] = readFileSync('CHANGELOG.md', 'utf8').split(/^## /m);
const [heading, ...lines] = section.split('\n');
const notes = lines.join('\n').trim();

const problems = Object.entries({
  'package.json: version': manifest.version,
  [`${CHART}: version`]: chart.version,
  [`${CHART}: appVersion`]: chart.appVersion,
  'CHANGELOG.md: the first section': heading,
})
  .filter(([, found]) => found !== version)
  .map(([place, found]) => `${place} is ${found || 'missing'}, but the tag is ${tag}`);
if (notes === '') problems.push('CHANGELOG.md: the first section is empty');
if (problems.length > 0) fail(problems);

// The page of a release is not in the repository's root, so relative links would break there.
const { GITHUB_SERVER_URL: server, GITHUB_REPOSITORY: repository } = process.env;
const base = server && repository ? `${server}/${repository}/blob/${tag}/` : '';
process.stdout.write(`${notes.replaceAll(RELATIVE_LINK, (file) => base + file)}\n`);
