import { open } from 'quorate';

const store = await open({ dir: './data' });
const scoreOf = (player) => store.value(`scores/${player}`).json({ initial: 0 });
// Keys sort as text. The subtraction puts high scores first, and negative ones last.
const rankKey = (score, player = '') => `ranks/${String(1e15 - score).padStart(16, '0')}/${player}`;

async function addPoints(player, points) {
  if (!Number.isSafeInteger(points)) throw new Error('points must be an integer');
  await store.transact(async (tx) => {
    const score = await tx.update(scoreOf(player), (old) => old + points);
    tx.delete(rankKey(score - points, player));
    tx.put(rankKey(score, player), `${player}: ${score}`);
  });
}

await Promise.all([addPoints('ada', 5), addPoints('bob', 9), addPoints('ada', 7)]);
await addPoints('eve', -3);

const top = await store.kv.range({ prefix: 'ranks/', limit: 2 });
console.log(top.keyValues.map(({ value }) => String(value))); // => [ 'ada: 12', 'bob: 9' ]

// Players with the same score share a rank.
const to = rankKey(await scoreOf('eve').get());
const ahead = await store.kv.range({ from: 'ranks/', to, countOnly: true });
console.log(ahead.count + 1); // => 3
await store.close();
