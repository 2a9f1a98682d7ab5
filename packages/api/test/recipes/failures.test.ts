/** Tests what queues, schedules and followed values make of an application's errors. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { JobError, type JobHandler, op, type WorkOptions } from '@quorate/api';
import { testStore } from '@quorate/member/test-store';

const HOOKS: Readonly<Record<string, () => unknown>> = {
  throws: () => assert.fail('the pager is down'),
  rejects: () => Promise.reject(new Error('the pager is down')),
};

for (const [fault, onError] of Object.entries(HOOKS)) {
  test(`schedule() and follow() keep running when the onError hook ${fault}`, async (t) => {
    const { mock } = t.mock.method(process, 'emitWarning', () => {});
    const warnings = (): number => mock.calls.filter((call) => String(call.arguments[0]).includes('pager')).length;
    const store = testStore();
    t.after(() => store.close());
    await store.kv.put('value', 'no JSON');
    const next = store.value('value').json().follow({ onError }).next();
    await store.clock.advance(10);
    await store.kv.put('value', '1');
    assert.deepEqual([(await next).value, warnings()], [1, 1]);
    void store.schedule('s', '* * * * * *', () => assert.fail('no bank'), { onError });
    for (let step = 0; step < 1_000 && warnings() < 4; step += 1) await store.clock.advance(500);
    assert.equal(warnings(), 4);
  });
}

/** Lets two jobs fail for good, and returns the warnings about their queue. */
async function warningsOf(
  t: TestContext,
  handler: JobHandler<unknown>,
  options?: WorkOptions,
): Promise<readonly string[]> {
  const { mock } = t.mock.method(process, 'emitWarning', () => {});
  await using store = testStore();
  const queue = store.queue('failing', { attempts: 2, retryAfterMs: 10 });
  await queue.addMany(['a', 'b'].map((id) => ({ id, value: null })));
  void queue.work(handler, options);
  await store.clock.advance(1_000);

  assert.equal((await queue.failed()).length, 2);
  return mock.calls.map((call) => String(call.arguments[0])).filter((text) => text.includes('queue failing'));
}

function buggyHandler(): never {
  throw new TypeError('no subject line');
}

test("a worker without onFailure warns once, with the handler's stack", async (t) => {
  const [warning = '', ...others] = await warningsOf(t, buggyHandler);
  assert.match(warning, /job 'a' .*any onFailure .* silences it\): TypeError: no subject line\n +at buggyHandler/);
  assert.deepEqual(others, []);
});

test('a worker without onFailure warns of a completion that fails its job', async (t) => {
  const warnings = await warningsOf(t, (_, { completion }) => completion.do(op.put('a', '1'), op.put('a', '2')));
  assert.equal(warnings.length, 1);
});

test('a worker does not warn if it has onFailure', async (t) => {
  assert.deepEqual(await warningsOf(t, buggyHandler, { onFailure: () => {} }), []);
});

test('a worker does not warn of a JobError', async (t) => {
  assert.deepEqual(await warningsOf(t, () => Promise.reject(new JobError('try again'))), []);
});

test('a failed job stores its error message and causes, truncated to 500 characters', async () => {
  const circle = new Error('circle');
  circle.cause = new Error('round', { cause: circle });
  const refused = new AggregateError([new Error('no IPv6'), new Error('no IPv4')]);
  const cases: readonly (readonly [unknown, string])[] = [
    [
      new TypeError('fetch failed', { cause: refused }),
      'fetch failed; caused by AggregateError; caused by no IPv6; caused by no IPv4',
    ],
    [{ status: 402, message: 'declined' }, 'declined'],
    [{ status: 402 }, '{"status":402}'],
    [circle, 'circle; caused by round'],
    [new Error('saving: disk full', { cause: new Error('disk full') }), 'saving: disk full'],
    [new Error('x'.repeat(900), { cause: 'why' }), `${'x'.repeat(485)}; caused by why`],
    [{ size: 1n }, 'the handler threw a value that has no text'],
    [undefined, 'undefined'],
  ];
  const store = testStore();
  const queue = store.queue<number>('q', { attempts: 1 });
  for (const index of cases.keys()) await queue.add(index, { id: String(index) });
  void queue.work(({ value }) => Promise.reject(cases[value]?.[0]));
  await store.clock.advance(10);
  assert.deepEqual(
    (await queue.failed()).map(({ error }) => error),
    cases.map(([, text]) => text),
  );
  await store.close();
});
