import { keepStore, open } from 'quorate';
import { sendMail, sendReport } from './jobs.ts';

const dir = process.env.DATA_DIR ?? '/var/lib/shop';

export const getStore = keepStore('shop', () => open({ dir }), {
  mail: (store, signal) => store.queue('mail').work(sendMail, { signal, graceMs: 25_000 }),
  report: (store, signal) => store.schedule('report', '0 3 * * *', sendReport, { signal }),
});
