import pg from 'pg';
import { open } from 'quorate';

const store = await open({ dir: './data' });
const db = new pg.Pool(); // reads PGHOST, PGUSER and the like
await db.query(`CREATE TABLE reports (id int PRIMARY KEY, body text, token bigint NOT NULL);
  INSERT INTO reports VALUES (1, 'draft', 0)`);

// The read stores the token too. Otherwise an earlier holder could write between read and write.
async function read(lock) {
  const sql = 'UPDATE reports SET token = $1 WHERE id = 1 AND token <= $1 RETURNING body';
  const { rows } = await db.query(sql, [lock.revision]);
  if (rows.length === 0) throw new Error('the lock was lost');
  return rows[0].body;
}
async function write(lock, body) {
  const sql = 'UPDATE reports SET token = $1, body = $2 WHERE id = 1 AND token <= $1';
  const { rowCount } = await db.query(sql, [lock.revision, body]);
  if (rowCount === 0) throw new Error('the lock was lost');
}

const earlier = await store.lock('reports/1');
await earlier.release(); // as if its holder had paused for too long

await store.lock('reports/1', async (lock) => {
  const body = await read(lock);
  console.log(await write(earlier, 'stale').catch(String)); // => Error: the lock was lost
  await write(lock, `${body}, checked`);
  console.log(await read(lock)); // => draft, checked
});
await Promise.all([store.close(), db.end()]);
