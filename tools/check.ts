/**
 * Checks what linters cannot: the layout of the packages, the names of their types, the suggested install commands, and
 * that every cited rule and every linked page exists.
 */
import { checkCitedIds } from './checks/cited-ids.js';
import { checkCommentWidth } from './checks/comment-width.js';
import { checkPackageCommands } from './checks/package-commands.js';
import { checkReleaseNames } from './checks/release-names.js';
import { checkTypeNames } from './checks/type-names.js';
import { filesOf, ROOT, read, sources } from './files.js';
import { layoutProblems } from './layout.js';
import { checkLinks } from './links.js';

const programs = ['packages', 'tools', 'bench'].flatMap(sources);
const manual = [...filesOf('docs', '.md'), ...filesOf('packages/simulator/mutants', '.md')];
const pages = [
  'README.md',
  'CHANGELOG.md',
  'CONTRIBUTING.md',
  'SECURITY.md',
  'tools/api-report/README.md',
  'bench/README.md',
  'tools/README.md',
  ...manual,
  ...filesOf('packages', 'API.md'),
  ...['packages', 'examples', 'deploy'].flatMap((folder) => filesOf(folder, 'README.md')),
];
const shownToUsers = [
  ...pages,
  ...programs.filter((file) => !file.includes('/test/')),
  ...['examples', 'deploy', '.github', 'tools/tasks'].flatMap((folder) => filesOf(folder, '')),
];
const problems = [
  ...layoutProblems(),
  ...checkCommentWidth(programs, read),
  ...checkReleaseNames(programs, pages, read),
  ...checkTypeNames(programs, read),
  ...checkCitedIds([...programs, ...manual], read),
  ...checkPackageCommands(shownToUsers, read),
  ...checkLinks(ROOT, pages, programs, read),
];
for (const problem of problems) console.error(problem);
if (problems.length > 0) process.exitCode = 1;
