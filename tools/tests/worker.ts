/**
 * Runs the test files in its arguments, one after another in this process. Most files take longer to load the product
 * than to test it, so they share processes. A boundary before and after each file tells the runner whose tests it sees,
 * and what they cost.
 */
import { readFileSync } from 'node:fs';
import { type TestContext, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { configureGlobal } from 'fast-check';
import { BOUNDARY, type Cost, LOADING } from './events.js';

const TICKS_PER_SECOND = 100;
/** Positions of utime, stime, cutime and cstime among the fields that follow the program's name in /proc/self/stat. */
const CPU_FIELDS = [11, 15] as const;

function cpuSeconds(): number {
  if (process.platform !== 'linux') {
    const { user, system } = process.cpuUsage();
    return (user + system) / 1e6;
  }
  const stat = readFileSync('/proc/self/stat', 'utf8');
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return fields.slice(...CPU_FIELDS).reduce((sum, ticks) => sum + Number(ticks), 0) / TICKS_PER_SECOND;
}

function boundary(t: TestContext): void {
  const used: Cost = { cpuSeconds: cpuSeconds(), seconds: process.uptime() };
  t.diagnostic(`${BOUNDARY}${JSON.stringify(used)}`);
}

async function load(file: string): Promise<void> {
  try {
    await import(pathToFileURL(file).href);
  } catch (error) {
    test(LOADING, () => Promise.reject(error));
  }
}

configureGlobal({ seed: Number(process.env['TEST_SEED']) });

// The first boundary holds back all tests until every file is loaded. Node.js would otherwise run the files' `after`
// hooks too early.
let release = (): void => {};
const loaded = new Promise<void>((resolve) => {
  release = resolve;
});
test(BOUNDARY, (t) => loaded.then(() => boundary(t)));
for (const file of process.argv.splice(2)) {
  await load(file);
  test(BOUNDARY, boundary);
}
release();
