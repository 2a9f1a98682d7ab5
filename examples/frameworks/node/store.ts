import { keepStore, open } from 'quorate';
import { sendMail, sendReport } from './jobs.ts';

const openStore = () => open({ dir: process.env.DATA_DIR ?? '' });

export const getStore = keepStore('shop', openStore, {
  mail: (store, signal) => store.queue('mail').work(sendMail, { signal, graceMs: 25_000 }),
  report: (store, signal) => store.schedule('report', '0 3 * * *', sendReport, { signal }),
});
