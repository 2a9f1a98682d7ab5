/** Checks the promise of channels under the test store's delays, losses, pauses, crashes and compactions. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { testStore } from '@quorate/member/test-store';

async function run(seed: number) {
  const store = testStore({ seed });
  const unreliable = () => store.another({ delayMs: 20, losses: 0.15 });
  const publishers = [unreliable(), unreliable(), unreliable()];
  const subscribers = [store, unreliable(), unreliable()];
  const lists = subscribers.map((): string[] => []);
  const subscribing = subscribers.map((one, n) =>
    one
      .channel('news/')
      .text()
      .subscribe((text) => lists[n]?.push(text), { prefix: true, onGap: () => lists[n]?.push('gap') }),
  );
  await store.clock.advance(20_000);
  await Promise.all(subscribing);

  const outcomes = new Map<string, string>();
  const pick = (count: number) => Math.floor(store.random() * count);
  const processes = [...publishers.slice(1), ...subscribers.slice(1)];
  for (let n = 0; n < 150; n++) {
    const from = pick(3);
    const text = `${from}-${n}`;
    publishers[from]
      ?.channel(`news/${pick(3)}`)
      .publish(text)
      .then(
        () => outcomes.set(text, 'confirmed'),
        (error) => outcomes.set(text, error.outcome),
      );
    if (pick(15) === 0) processes[pick(4)]?.pause();
    if (pick(6) === 0) processes[pick(4)]?.resume();
    if (pick(300) === 0) publishers[0]?.crash();
    if (pick(3) === 0) await store.clock.advance(pick(40));
    if (pick(25) === 0) await store.kv.compact((await store.kv.put('other', '')).revision);
  }

  for (const one of processes) one.resume();
  await store.clock.advance(60_000);
  await store.channel('news/').publish('end');
  await store.clock.advance(100);
  return { lists, outcomes };
}

test('subscribers receive each message once and in order, unless a gap is reported (200 seeds)', async () => {
  let gaps = 0;
  for (let seed = 1; seed <= 200; seed++) {
    const {
      lists: [all = [], ...others],
      outcomes,
    } = await run(seed);
    for (const [text, outcome] of outcomes) {
      if (outcome !== 'unknown') assert.equal(all.includes(text), outcome === 'confirmed', `seed ${seed}: ${text}`);
    }
    for (const from of '012') {
      const numbers = all.filter((text) => text.startsWith(from)).map((text) => Number(text.slice(2)));
      assert.deepEqual(
        numbers,
        [...new Set(numbers)].toSorted((a, b) => a - b),
        `seed ${seed}`,
      );
    }

    for (const heard of others) {
      assert.match(all.join(), new RegExp(`^${heard.join().replaceAll('gap,', '(.*,)?')}$`), `seed ${seed}`);
      if (heard.includes('gap')) gaps += 1;
    }
  }
  assert.ok(gaps > 20 && gaps < 380, `${gaps} of 400 subscribers had a gap`);
});
