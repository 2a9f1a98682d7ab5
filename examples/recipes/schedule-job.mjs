import { testStore } from 'quorate/testing';

const store = testStore({ startDate: new Date('2030-01-01T02:59:00Z') });
const reports = store.queue('reports');

const running = store.schedule('nightly-report', '0 3 * * *', async (run) => {
  const day = run.plannedAt.toISOString().slice(0, 10);
  await reports.add({ day }, { id: `report-${day}` }); // a repeated run adds no second job
});

await store.clock.advance(120_000);
for await (const job of reports.jobs()) console.log(job.id); // => report-2030-01-01
await store.close();
await running;
