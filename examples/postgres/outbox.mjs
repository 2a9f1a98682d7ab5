import pg from 'pg';
import { open } from 'quorate';

const store = await open({ dir: './data' });
const mails = store.queue('mail');
const db = new pg.Pool().on('error', console.error); // reads PGHOST, PGUSER and the like
await db.query(`CREATE TABLE orders (id serial PRIMARY KEY, item text);
  CREATE TABLE outbox (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), value jsonb NOT NULL)`);

// One statement is one transaction: the order and its row commit together.
await db.query(
  `WITH placed AS (INSERT INTO orders (item) VALUES ($1) RETURNING id)
   INSERT INTO outbox (value) SELECT jsonb_build_object('order', id) FROM placed`,
  ['boots'],
);

async function relay({ signal }) {
  for (;;) {
    const { rows } = await db.query('SELECT id, value FROM outbox LIMIT 100');
    if (rows.length === 0) return;
    await mails.addMany(rows, { signal }); // each job gets its row's id
    await db.query('DELETE FROM outbox WHERE id = ANY($1)', [rows.map(({ id }) => id)]);
  }
}

const stopping = new AbortController();
const { signal } = stopping;
const relaying = store.schedule('outbox', '*/2 * * * * *', relay, {
  signal,
  onError: console.error,
});
await mails.work(
  (job) => {
    console.log(job.value); // => { order: 1 }
    stopping.abort();
  },
  { signal },
);
await relaying;
await Promise.all([store.close(), db.end()]);
