import { open } from 'quorate';
import { createEmitter } from 'quorate/socket.io';

const store = await open({ dir: './data', shared: true });
const browsers = createEmitter(store);
/** @type {import('quorate').Queue<{ room: string, text: string }>} */
const reminders = store.queue('reminders');

// This call returns only when the worker stops.
await reminders.work(async ({ value: { room, text } }, { completion }) => {
  // The browser hears of the job when its completion commits, and never of a failed attempt.
  completion.do(
    await browsers.to(room).prepare('chat', { text: `Reminder: ${text}`, via: 'a worker' }),
  );
});
