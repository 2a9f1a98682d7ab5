/** Waits for a condition, and fails when it does not come true. */
const POLL_MS = 2;
const GIVE_UP_MS = 10_000;

export async function until(isTrue: () => boolean): Promise<void> {
  // Use Date.now(), because a test may have frozen performance.now().
  const start = Date.now();
  while (!isTrue()) {
    if (Date.now() - start > GIVE_UP_MS) throw new Error(`not within ${GIVE_UP_MS} ms: ${isTrue.toString()}`);
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
  }
}
