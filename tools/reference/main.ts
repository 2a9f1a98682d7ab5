/**
 * Generates the references in docs/ and the report of the public API in tools/api-report/. `make reference` writes
 * them. With `--check`, this program writes nothing, and fails if a file is out of date.
 */
import { existsSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { filesOf, ROOT, read } from '../files.js';
import { readEntryPoints } from './api/compiler.js';
import { errorCodesBlock } from './api/errors.js';
import { apiBlocks } from './api/pages.js';
import { exportsReport, unexportedReport } from './api/report.js';
import { fillBlocks } from './blocks.js';
import { commandLineBlock, flagsReport } from './command-line.js';
import { readCommands } from './commands.js';
import { etcdFlagBlocks } from './etcd-flags.js';
import { fillLimits, LIMITS_PAGE } from './limits.js';
import { metricsBlock, metricsReport } from './metrics.js';
import { openApiDocument } from './openapi/document.js';
import { pageCallsBlock } from './page-calls.js';
import { routesReport } from './routes.js';
import { settingBlocks, variablesReport } from './settings.js';

/** Git may check files out with the line ends of Windows. */
function textOf(file: string): string {
  return existsSync(path.join(ROOT, file)) ? read(file).replaceAll('\r\n', '\n') : '';
}

const entries = readEntryPoints();
const commands = await readCommands();
const blocks = new Map([
  ...apiBlocks(entries),
  ...etcdFlagBlocks(),
  ['error-codes', errorCodesBlock(entries)],
  ['command-line', commandLineBlock(commands)],
  ...settingBlocks(),
  ['metrics', metricsBlock()],
  ['page-calls', pageCallsBlock()],
]);
const pages = [...filesOf('docs', '.md'), ...filesOf('packages', 'API.md')];
const files = new Map([
  ...fillBlocks(new Map(pages.map((page) => [page, textOf(page)])), blocks),
  [LIMITS_PAGE, fillLimits(textOf(LIMITS_PAGE))],
  ['docs/reference/openapi.json', openApiDocument()],
  ...entries.map((entry) => [`tools/api-report/${entry.name}.txt`, exportsReport(entry)] as const),
  ['tools/api-report/unexported.txt', unexportedReport(entries)],
  ['tools/api-report/flags.txt', flagsReport(commands)],
  ['tools/api-report/variables.txt', variablesReport()],
  ['tools/api-report/routes.txt', routesReport()],
  ['tools/api-report/metrics.txt', metricsReport()],
]);
for (const [file, text] of files) {
  if (textOf(file) === text) continue;
  if (process.argv.includes('--check')) {
    console.error(`${file} is out of date: run \`make reference\`, and read the diff`);
    process.exitCode = 1;
  } else {
    writeFileSync(path.join(ROOT, file), text);
    process.stdout.write(`wrote ${file}\n`);
  }
}
