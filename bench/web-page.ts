/**
 * Measures the web page with a large store, on three members. Prints a table, and writes bench/results/web-page.json.
 *
 *     node bench/dist/web-page.js [--keys 1000000] [--rounds 10] [--seconds 2]
 *
 * The store has the keys in 100 folders, and one value of 1 MB. Chromium opens each view at the leader, and timing ends when the view shows
 * its data. The first folder is timed in the browser, from a click's change of address to the frame after its rows.
 *
 * The browser is then closed, and one client sends puts to the leader, one at a time. Rounds without a search alternate with rounds in
 * which this process searches all names and values at the leader, again and again, for a text that no key has.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { PutRequest } from '@quorate/proto';
import { findTool } from '@quorate/testkit/common/tools';
import { PageClient } from '@quorate/testkit/servers/page-calls';
import { chromium, type Page } from 'playwright-core';
import { leaderMember, machine } from './etcd/cluster.js';
import { ROOT, System } from './etcd/systems.js';
import { bulkFill, VALUE } from './load/fill.js';
import { framed } from './load/h2load.js';
import { headerBlock, LoadConnection } from './load/load-connection.js';

const FOLDERS = 100;
const FOLDER_TIMES = 9;
const VIEW_TIMEOUT_MS = 120_000;

const { values } = parseArgs({
  options: {
    keys: { type: 'string', default: '1000000' },
    rounds: { type: 'string', default: '10' },
    seconds: { type: 'string', default: '2' },
  },
});
const keys = Number(values.keys);
const rounds = Number(values.rounds);
const roundMs = 1000 * Number(values.seconds);

/** Each view, and an element that it has once it shows its data. */
const VIEWS: readonly (readonly [view: string, shown: string])[] = [
  ['keys', 'tbody tr'],
  ['keys?prefix=data/', 'tbody tr:last-child:has-text("B")'],
  ['keys?prefix=data/07/', 'tbody tr'],
  ['keys?prefix=data/&revision=2', 'tbody tr'],
  ['keys?search=absent', ':text("Nothing found")'],
  ['keys?key=large', 'textarea'],
  ['history', 'tbody tr'],
  ['history?prefix=data/&before=1&after=100', '.keys-diff'],
  ...['overview', 'queues', 'schedules', 'locks', 'leases', 'members', 'watchers', 'users'].map(
    (view) => [view, 'main:has(h1):not(:has(.loading))'] as const,
  ),
];

function percentile(samples: readonly number[], share: number): number {
  return samples.toSorted((a, b) => a - b)[Math.floor(samples.length * share)] ?? Number.NaN;
}

/** Milliseconds from opening `data/` until its folders are drawn. */
function timeFolder(page: Page): Promise<number> {
  return page.evaluate(`(async () => {
    const rows = async (isShown) => {
      do await new Promise(requestAnimationFrame);
      while (!isShown(document.querySelectorAll('tbody tr').length));
    };
    location.hash = '#/keys?prefix=none/';
    await rows((count) => count === 0);
    const begun = performance.now();
    location.hash = '#/keys?prefix=data/';
    await rows((count) => count > 0);
    await new Promise(requestAnimationFrame);
    return performance.now() - begun;
  })()`);
}

async function timeViews(url: string): Promise<Record<string, number>> {
  const executablePath = findTool('chromium');
  if (executablePath === undefined) throw new Error('chromium is missing: run tools/install-test-tools.sh');
  const browser = await chromium.launch({ executablePath });
  try {
    const page = await browser.newPage({ viewport: { width: 1440, height: 900 } });
    const times: Record<string, number> = {};
    for (const [view, shown] of VIEWS) {
      await page.goto('about:blank');
      const begun = performance.now();
      await page.goto(`${url}#/${view}`);
      await page.locator(shown).first().waitFor({ timeout: VIEW_TIMEOUT_MS });
      times[`load #/${view}, ms`] = performance.now() - begun;
      if (await page.getByText('This could not be loaded').isVisible()) throw new Error(`${view} shows an error`);
    }
    await page.goto(`${url}#/keys`);
    await page.locator('tbody tr').first().waitFor();
    const folder: number[] = [];
    for (let time = 0; time < FOLDER_TIMES; time++) folder.push(await timeFolder(page));
    return {
      ...times,
      'first folder, first time, ms': folder[0] ?? 0,
      'first folder, median, ms': percentile(folder, 0.5),
    };
  } finally {
    await browser.close();
  }
}

/** Searches until `endMs`, and returns the number of keys that were searched. */
async function searchUntil(client: PageClient, endMs: number): Promise<number> {
  let searched = 0;
  for (let from: unknown; performance.now() < endMs; ) {
    const found = await client.call('keys/search', { prefix: '', text: 'absent', in: 'both', from });
    searched += found.searched;
    from = found.next;
  }
  return searched;
}

async function timePuts(origin: string, client: PageClient): Promise<Record<string, number>> {
  const connection = await LoadConnection.open(origin);
  const block = headerBlock(origin, '/etcdserverpb.KV/Put');
  const put = framed(PutRequest.encode({ key: Buffer.from('written'), value: VALUE }));
  const putUntil = async (isOver: () => boolean, tookMs: number[]): Promise<void> => {
    while (!isOver()) {
      const begun = performance.now();
      if (!(await new Promise((resolve) => connection.call(block, put, resolve)))) throw new Error('a put was refused');
      tookMs.push(performance.now() - begun);
    }
  };
  const [alone, beside]: [number[], number[]] = [[], []];
  let [searched, searchMs] = [0, 0];
  // The first round only warms the members up.
  for (let round = 0; round <= rounds; round++) {
    const endMs = performance.now() + roundMs;
    await putUntil(() => performance.now() > endMs, round === 0 ? [] : alone);
    let isOver = false;
    const writing = putUntil(() => isOver, round === 0 ? [] : beside);
    searched += await searchUntil(client, endMs + roundMs);
    searchMs += performance.now() - endMs;
    isOver = true;
    await writing;
  }
  connection.close();
  return {
    'puts alone, median, ms': percentile(alone, 0.5),
    'puts beside a search, median, ms': percentile(beside, 0.5),
    'puts alone, p99, ms': percentile(alone, 0.99),
    'puts beside a search, p99, ms': percentile(beside, 0.99),
    'ratio of the p99s': percentile(beside, 0.99) / percentile(alone, 0.99),
    'keys searched a second beside the puts': (1000 * searched) / searchMs,
  };
}

const system = await System.create('quorate');
try {
  system.start();
  const { origin } = await leaderMember(system);
  const client = new PageClient(`${origin}/ui/`);
  await bulkFill(origin, keys, (at) => ({ key: Buffer.from(`data/${String(at % FOLDERS).padStart(2, '0')}/${at}`) }));
  await client.call('keys/put', { key: 'large', value: 'a line of 20 bytes.\n'.repeat(50_000), ifRevision: 0 });
  const results = { ...(await timeViews(client.url)), ...(await timePuts(origin, client)) };
  console.log(`${machine()}, ${keys} keys\n\n| | |\n|---|---|`);
  for (const [name, figure] of Object.entries(results))
    console.log(`| ${name} | ${figure.toFixed(figure < 100 ? 2 : 0)} |`);
  const folder = path.join(ROOT, 'bench', 'results');
  mkdirSync(folder, { recursive: true });
  writeFileSync(
    path.join(folder, 'web-page.json'),
    `${JSON.stringify({ date: new Date().toISOString(), keys, results })}\n`,
  );
} finally {
  await system.destroy();
}
