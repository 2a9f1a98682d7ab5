import { op, open } from 'quorate';

const store = await open({ dir: './data' });
const conversions = store.queue('conversions', { attempts: 2, retryAfterMs: 10 });
/** @type {import('quorate').Queue<string>} */
const outcomes = store.queue('outcomes');

const working = Promise.all([
  conversions.work(() => Promise.reject(new Error('the file is damaged')), { onFailure() {} }),
  outcomes.work(
    ({ value, parts: [conversion] }, { completion }) => {
      completion.do(op.put(`status/${value}`, conversion?.error ?? 'converted'));
    },
    { allowFailedParts: true },
  ),
]);

const { id } = await outcomes.add('report.pdf', {
  parts: [await conversions.prepare('report.pdf')],
});
await outcomes.finished(id);
console.log(await store.value('status/report.pdf').text().get()); // => the file is damaged
await Promise.all([store.close(), working]);
