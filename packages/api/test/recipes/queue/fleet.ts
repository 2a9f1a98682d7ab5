/** Processes of a test store whose workers share a dispatcher, as the clients of one member do. */
import { Store } from '@quorate/api';
import type { TestStore } from '@quorate/member/test-store';
import { dispatchLocally } from '@quorate/queue/dispatch/dispatcher';
import type { Backend, DispatchWorker } from '@quorate/store/backend/backend';

export function wait(store: Store, delayMs: number): Promise<void> {
  return new Promise((resolve) => void store.clock.after(delayMs, resolve));
}

/**
 * Returns a process whose workers use the dispatcher in `member`. A response takes a millisecond, and waits while the
 * process is paused.
 */
export function clientOf(member: TestStore): TestStore {
  const client = member.another();
  const dispatch: Backend['dispatch'] = (worker, signal) => {
    const receive: DispatchWorker['receive'] = (...given) => void client.clock.after(1, () => worker.receive(...given));
    return dispatchLocally(member, { ...worker, receive }, signal);
  };
  Object.assign(Store.backendOf(client), { dispatch });
  return client;
}

/** The two places of a dispatcher. */
export const PLACES = { 'in the member': clientOf, 'in each worker': (store: TestStore) => store.another() };
