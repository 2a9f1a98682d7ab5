/** Tests the helpers for AbortSignals. */
import assert from 'node:assert/strict';
import { getEventListeners } from 'node:events';
import { test } from 'node:test';
import { onAbort } from '@quorate/runtime/on-abort';
import { checkOnRead, linkSignals } from '@quorate/store/common/signals';

test('checkOnRead() does not recurse endlessly when its callback reads signal.aborted', () => {
  const controller = new AbortController();
  let isDue = false;
  checkOnRead(controller.signal, () => {
    if (isDue && !controller.signal.aborted) controller.abort('due');
  });
  const { signal } = linkSignals(controller.signal);
  assert.equal(signal.aborted, false);
  isDue = true;
  assert.throws(
    () => signal.throwIfAborted(),
    (reason) => reason === 'due',
  );
  assert.ok(signal instanceof AbortSignal);
});

test('abort callbacks share one event listener, which is removed with the last callback', () => {
  const controller = new AbortController();
  const { signal } = controller;
  const called: number[] = [];
  const subscribe = (): (() => void)[] => Array.from({ length: 20 }, (_, at) => onAbort(signal, () => called.push(at)));
  const first = subscribe();
  assert.equal(getEventListeners(signal, 'abort').length, 1);
  for (const stop of first) stop();
  assert.equal(getEventListeners(signal, 'abort').length, 0);

  for (const stop of [...subscribe().slice(3), ...first]) stop();
  controller.abort();
  assert.deepEqual(called, [0, 1, 2]);
  assert.equal(getEventListeners(signal, 'abort').length, 0);
});

test('a linked signal takes its abort reason from the first source signal that aborts', () => {
  const [one, other] = [new AbortController(), new AbortController()];
  const [kept, ended] = [linkSignals(one.signal, undefined, other.signal), linkSignals(other.signal)];
  ended.end();
  other.abort('first');
  one.abort('second');
  assert.deepEqual([kept.signal.reason, ended.signal.aborted], ['first', false]);
  assert.equal(linkSignals(one.signal).signal.reason, 'second');
});

test('a signal wrapped in a proxy still delivers its abort event', () => {
  const controller = new AbortController();
  const proxy = new Proxy(controller.signal, {
    get: (target, name): unknown => {
      const member: unknown = Reflect.get(target, name);
      return typeof member === 'function' ? member.bind(target) : member;
    },
  });
  let calls = 0;
  onAbort(proxy, () => (calls += 1));
  controller.abort();
  assert.deepEqual([calls, getEventListeners(controller.signal, 'abort').length], [1, 0]);
});
