import { op, open, when } from 'quorate';

const store = await open({ dir: './data' });

function register(name, id) {
  return store
    .txn()
    .when(when.absent(`names/${name}`))
    .do(op.put(`names/${name}`, id), op.put(`users/${id}`, name), op.increment('user-count'))
    .otherwise(op.get(`names/${name}`))
    .commit();
}

console.log((await register('ada', '7')).succeeded); // => true

const { succeeded, results } = await register('ada', '8');
const [read] = results;
if (read.kind === 'range') console.log(succeeded, String(read.keyValues[0].value)); // => false 7
await store.close();
