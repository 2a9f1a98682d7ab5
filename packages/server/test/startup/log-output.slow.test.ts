/**
 * Tests logging to an output that is unread, full or closed. The program must keep running and report how many lines it
 * dropped.
 */
import assert from 'node:assert/strict';
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  closeSync,
  constants,
  existsSync,
  mkdtempSync,
  openSync,
  readFileSync,
  readSync,
  rmSync,
  truncateSync,
  writeSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { waitFor } from '@quorate/testkit/servers/sockets';

const LOG = fileURLToPath(new URL('../../src/startup/log.js', import.meta.url));
const POSIX = process.platform === 'win32' ? 'Windows has no named pipes in directories' : false;

function folder(t: TestContext): string {
  const made = mkdtempSync(path.join(tmpdir(), 'quorate-log-'));
  t.after(() => rmSync(made, { recursive: true, force: true }));
  return made;
}

/** Creates a pipe that this test reads. If `full` is set, the pipe's buffer starts out full. */
function pipe(t: TestContext, full: boolean): { readonly reader: number; readonly writer: number } {
  const file = path.join(folder(t), 'pipe');
  execFileSync('mkfifo', [file]);
  const reader = openSync(file, constants.O_RDONLY | constants.O_NONBLOCK);
  const filler = openSync(file, constants.O_WRONLY | constants.O_NONBLOCK);
  if (full) for (const size of [4096, 1]) while (fits(filler, Buffer.alloc(size, '.'))) continue;
  closeSync(filler);
  return { reader, writer: openSync(file, constants.O_WRONLY) };
}

function fits(descriptor: number, bytes: Buffer): boolean {
  try {
    return writeSync(descriptor, bytes) > 0;
  } catch {
    return false;
  }
}

/**
 * Starts a child process that writes `lines` log lines, and one more line for each input that it receives.
 *
 * The child prints "goes on" to signal that logging has settled: at least `lostMin` lines have been dropped, and that
 * count has stopped growing.
 */
function logging(
  t: TestContext,
  stderr: number | 'pipe',
  lines: number,
  format = 'json',
  wrapper: readonly string[] = [],
  lostMin = 0,
): ChildProcess {
  const program = `
    import { createLog, logLinesLost } from ${JSON.stringify(LOG)};
    const log = createLog({ level: 'info', format: '${format}' });
    for (let n = 0; n < ${lines}; n += 1) log.info({ n, filler: 'x'.repeat(900) }, 'line');
    let lost = -1;
    // Another thread writes the log file, so wait until the count of dropped lines stops changing.
    const timer = setInterval(() => {
      if (lost >= ${lostMin} && lost === logLinesLost()) {
        clearInterval(timer);
        console.log('goes on ' + lost);
      }
      lost = logLinesLost();
    }, 200);
    process.stdin.on('data', () => log.info('more')).on('end', () => process.exit(7));
  `;
  const [command, ...argv] = [...wrapper, process.execPath, '--input-type=module', '-e', program];
  const child = spawn(command, argv, { stdio: ['pipe', 'pipe', stderr] });
  t.after(() => child.kill('SIGKILL'));
  return child;
}

async function said(child: ChildProcess): Promise<string> {
  const [data] = (await once(child.stdout as NodeJS.ReadableStream, 'data')) as [Buffer];
  return data.toString();
}

for (const format of ['json', 'text']) {
  test(`logging to a full pipe does not block the process (${format})`, { skip: POSIX }, async (t) => {
    const { writer } = pipe(t, true);
    const child = logging(t, writer, 2000, format);
    const lost = Number((await said(child)).replace('goes on ', ''));
    assert.ok(lost > 500 && lost < 1200, `lost ${lost}`);
    child.stdin?.end();
    assert.deepEqual(await once(child, 'exit'), [7, null]);
    closeSync(writer);
  });
}

test('the log reports how many lines were dropped while its reader was stalled', {
  skip: POSIX,
}, async (t) => {
  const { reader, writer } = pipe(t, true);
  const child = logging(t, writer, 2000);
  const lost = Number((await said(child)).replace('goes on ', ''));
  let text = '';
  await waitFor(() => {
    text += everythingIn(reader);
    return text.includes('were lost');
  });
  const lines = text
    .replace(/^\.+/, '')
    .split('\n')
    .filter((line) => line !== '');
  const parsed = lines.map((line) => JSON.parse(line) as { readonly n?: number; readonly lines?: number });
  assert.equal(parsed.at(-1)?.lines, lost);
  assert.equal(parsed.length + lost, 2001);
  assert.deepEqual(
    parsed.slice(0, 3).map(({ n }) => n),
    [0, 1, 2],
  );
  child.stdin?.end('more');
  assert.deepEqual(await once(child, 'exit'), [7, null]);
  assert.match(everythingIn(reader), /^\{.*"msg":"more"\}\n$/);
  closeSync(writer);
  closeSync(reader);
});

function everythingIn(reader: number): string {
  const chunk = Buffer.alloc(64 * 1024);
  let text = '';
  for (;;) {
    try {
      const length = readSync(reader, chunk);
      if (length === 0) return text;
      text += chunk.toString('latin1', 0, length);
    } catch {
      return text;
    }
  }
}

test('the process keeps running after its log pipe is closed', async (t) => {
  const child = logging(t, 'pipe', 1);
  child.stderr?.destroy();
  assert.match(await said(child), /^goes on /);
  child.stdin?.write('more');
  child.stdin?.end('more');
  assert.deepEqual(await once(child, 'exit'), [7, null]);
});

test('the process keeps running when its log disk is full', {
  skip: existsSync('/dev/full') ? false : 'there is no /dev/full',
}, async (t) => {
  const full = openSync('/dev/full', 'w');
  const child = logging(t, full, 20, 'json', [], 20);
  assert.equal(await said(child), 'goes on 20\n');
  child.stdin?.end();
  assert.deepEqual(await once(child, 'exit'), [7, null]);
  closeSync(full);
});

test('the last log lines are flushed to the file before the process exits', async (t) => {
  const file = path.join(folder(t), 'log');
  const descriptor = openSync(file, 'w');
  const child = logging(t, descriptor, 300);
  child.stdin?.end('more');
  assert.deepEqual(await once(child, 'exit'), [7, null]);
  closeSync(descriptor);
  const lines = readFileSync(file, 'utf8').trimEnd().split('\n');
  assert.deepEqual(
    lines.map((line) => (JSON.parse(line) as { n?: number }).n),
    [...Array(300).keys(), undefined],
  );
});

test('logging resumes on a new line after a partial write', { skip: POSIX }, async (t) => {
  const file = path.join(folder(t), 'log');
  const descriptor = openSync(file, 'a');
  // `ulimit -f` caps the file at a few kilobytes, so writes fail until the file is truncated.
  const child = logging(t, descriptor, 20, 'json', ['sh', '-c', 'ulimit -f 8; exec "$@"', 'sh'], 1);
  const lost = Number((await said(child)).replace('goes on ', ''));
  const before = readFileSync(file, 'utf8');
  assert.equal(before.split('\n').length + lost, 21);
  assert.ok(!before.endsWith('\n'), 'the last line was cut off');
  truncateSync(file);
  child.stdin?.write('more');
  await waitFor(() => readFileSync(file, 'utf8').includes('were lost'));
  child.stdin?.end();
  assert.deepEqual(await once(child, 'exit'), [7, null]);
  closeSync(descriptor);
  const [rest, more = '', report = '', end] = readFileSync(file, 'utf8').split('\n');
  assert.deepEqual([rest, end], ['', '']);
  assert.equal((JSON.parse(more) as { msg: string }).msg, 'more');
  assert.equal((JSON.parse(report) as { lines: number }).lines, lost);
});
