// Registers a schedule at the given members.
import { setTimeout } from 'node:timers/promises';
import { connect } from 'quorate/client';

const store = await connect(process.argv[2]);
const running = store.schedule('new-year', '0 0 1 1 *', () => {});
while ((await store.schedules()).length === 0) await setTimeout(20);
await store.close();
await running;
