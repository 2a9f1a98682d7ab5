/** Steps that the tests of the screens for work and for the cluster share. */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import type { Page } from 'playwright-core';

/** Returns a signal that ends the test's workers and locks. */
export function signalOf(t: TestContext): AbortSignal {
  const stopping = new AbortController();
  t.after(() => stopping.abort());
  return stopping.signal;
}

/** Uses the keyboard, because the page takes two quick clicks at one place for a double click. */
export function press(page: Page, name: string | RegExp): Promise<void> {
  return page.getByRole('button', { name, exact: true, disabled: false }).press('Enter');
}

export function sees(page: Page, text: string | RegExp): Promise<void> {
  return page.getByText(text).first().waitFor();
}

export function goTo(page: Page, view: string): Promise<unknown> {
  return page.evaluate(`location.hash = ${JSON.stringify(`#/${view}`)}`);
}

/** Lets the server execute the next request of this call, and drops its response. */
export async function loseNextResponse(page: Page, call: string): Promise<void> {
  await page.route(
    `**/api/1/${call}`,
    async (route) => {
      assert.equal((await route.fetch()).status(), 200);
      await route.abort('connectionreset');
    },
    { times: 1 },
  );
}
