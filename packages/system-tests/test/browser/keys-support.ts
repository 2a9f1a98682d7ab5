/** Helpers of the tests of Keys and History. */
import type { ClientStore } from '@quorate/client';
import { waitUntil } from '@quorate/testkit';
import type { Locator, Page, Route } from 'playwright-core';

export function button(page: Page | Locator, name: string): Locator {
  return page.getByRole('button', { name, exact: true });
}

export function row(page: Page, text: string): Locator {
  return page.getByRole('row').filter({ hasText: text });
}

export function editor(page: Page): Locator {
  return page.getByRole('textbox', { name: 'Value', exact: true });
}

export async function fill(store: ClientStore, values: Readonly<Record<string, string | Buffer>>): Promise<void> {
  await Promise.all(Object.entries(values).map(([key, value]) => store.kv.put(key, value)));
}

export async function holds(store: ClientStore, key: string, expected: string | undefined): Promise<void> {
  await waitUntil(async () => (await store.kv.get(key))?.value.toString() === expected, `${key} has its value`);
}

export async function save(page: Page, text: string): Promise<void> {
  await editor(page).fill(text);
  await button(page, 'Save…').click();
}

async function lose(route: Route): Promise<void> {
  await route.fetch();
  await route.abort();
}

/** Lets the member carry out the next call of this name, and drops its response. */
export async function loseResponse(page: Page, call: string): Promise<void> {
  await page.route(`**/api/1/${call}`, lose, { times: 1 });
}
