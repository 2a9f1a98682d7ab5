/** Follows "From one embedded member to three" in docs/operating/growing.md, with a process for each member. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, rmSync } from 'node:fs';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { type TestContext, test } from 'node:test';
import { freePorts, waitUntil } from '@quorate/testkit';
import { userFolder } from './user-folder.js';

const PROGRAM = readFileSync(new URL('../../../../examples/embedding/grow.mjs', import.meta.url), 'utf8');

/** Prints the value of each expression that arrives on the standard input. */
const EVALUATOR = `for await (const line of (await import('node:readline')).createInterface(process.stdin)) {
  console.log(JSON.stringify((await eval(line)) ?? null));
}`;
const KEYS = Array.from({ length: 100 }, (_, at) => `key/${String(at).padStart(2, '0')}`);
const READ = "store.kv.range({ prefix: 'key/' }).then(({ keyValues }) => keyValues.map(({ value }) => String(value)))";
const COUNT_VOTERS = 'store.cluster.members().then((members) => members.filter(({ voter }) => voter).length)';

interface Program {
  evaluate(expression: string): Promise<unknown>;
  /** Resolves with the exit code. */
  kill(signal?: NodeJS.Signals): Promise<number | null>;
}

/** Returns a function that starts programs in one directory, with free ports instead of the manual's. */
async function starterOf(t: TestContext, cwd: string): Promise<(code: string) => Program> {
  const ports = await freePorts(7);
  const programs: Program[] = [];
  t.after(async () => {
    await Promise.all(programs.map((program) => program.kill()));
    rmSync(cwd, { recursive: true, force: true });
  });

  return (code) => {
    const adapted = code.replace(/\b2100(\d)\b/g, (_, digit) => String(ports[Number(digit)]));
    const imports = code.includes("from 'quorate'") ? '' : "import { open } from 'quorate';";
    const words = ['--input-type=module', '-e', `${imports}\n${adapted}\n${EVALUATOR}`];
    const child = spawn(process.execPath, words, { cwd, stdio: ['pipe', 'pipe', 'inherit'] });
    const exited = once(child, 'exit');
    const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
    const program: Program = {
      async evaluate(expression) {
        child.stdin.write(`${expression}\n`);
        return JSON.parse((await lines.next()).value ?? assert.fail('the program has ended'));
      },
      async kill(signal = 'SIGKILL') {
        child.kill(signal);
        return (await exited)[0];
      },
    };
    programs.push(program);
    return program;
  };
}

test('a lone embedded store grows to three members by the steps of the manual, and keeps every key', async (t) => {
  const cwd = userFolder();
  const start = await starterOf(t, cwd);
  const lone = start("const store = await open({ dir: './data' });");
  await lone.evaluate(`Promise.all(${JSON.stringify(KEYS)}.map((key) => store.kv.put(key, key)))`);
  await lone.evaluate('store.close()');

  // The list is the mistake that the manual warns of. Its error must lead to the steps.
  const withList = "open({ dir: './data', cluster, peer: { listen: cluster[0] } }).catch(String)";
  const mistaken = start("const cluster = ['localhost:21001', 'localhost:21002', 'localhost:21003'];");
  assert.match(String(await mistaken.evaluate(withList)), /^(?!.*`name`).*`peer`.*`join`.*growing\.md/);

  const startMember = (name: string): Program => start(`process.env.MEMBER = '${name}';\n${PROGRAM}`);
  const first = startMember('default');
  assert.deepEqual(await first.evaluate(READ), KEYS);
  const others = ['node2', 'node3'].map(startMember);
  await waitUntil(async () => (await first.evaluate(COUNT_VOTERS)) === 3);
  for (const member of [first, ...others]) assert.deepEqual(await member.evaluate(READ), KEYS);

  const restarted: Program[] = [];
  for (const [at, name] of ['default', 'node2', 'node3'].entries()) {
    await [first, ...others][at]?.kill();
    restarted.push(startMember(name));
    assert.deepEqual(await restarted[at]?.evaluate(READ), KEYS);
  }

  assert.equal(await restarted.shift()?.kill('SIGINT'), 0);
  for (const member of restarted) {
    await member.evaluate("store.kv.put('after', 'written')");
    assert.deepEqual(await member.evaluate(READ), KEYS);
  }

  rmSync(path.join(cwd, 'data'), { recursive: true });
  assert.deepEqual(await startMember('default').evaluate(READ), KEYS);
});
