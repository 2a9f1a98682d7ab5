import type { AnyStore } from 'quorate';

export const workers = (store: AnyStore, signal: AbortSignal) => [
  store.queue('mail').work(async (job) => console.log('mail v1', job.value), { signal }),
  store.schedule('report', '* * * * * *', () => console.log('report v1'), {
    signal,
    catchUp: true,
  }),
];
