/** Clients of Vendure's GraphQL APIs. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';

const SHOPPERS = 4;
const CLICK_PAUSE_MS = 200;
const ITEMS = 2;

/** A session whose requests go to the servers in turn, as behind a load balancer. */
export class Session {
  readonly #urls: string[];
  #requests = 0;
  #token = '';

  constructor(addresses: readonly string[], api: 'shop' | 'admin') {
    this.#urls = addresses.map((address) => `http://${address}/${api}-api`);
  }

  /** Returns the result of the query's only field. */
  async call<Result>(query: string): Promise<Result> {
    const response = await fetch(this.#urls[this.#requests++ % this.#urls.length] ?? '', {
      method: 'POST',
      headers: { 'content-type': 'application/json', authorization: `Bearer ${this.#token}` },
      body: JSON.stringify({ query }),
    });
    this.#token = response.headers.get('vendure-auth-token') ?? this.#token;

    const { data, errors } = (await response.json()) as { data: object; errors?: unknown };
    assert.ok(errors === undefined, `${query}: ${JSON.stringify(errors)}`);
    return Object.values(data)[0] as Result;
  }
}

/** Fills new carts while `during` runs, and then counts those that lack an item. */
export async function shopping(
  addresses: readonly string[],
  during: () => Promise<void>,
): Promise<{ carts: number; lost: number }> {
  const sessions: Session[] = [];
  const ended = new AbortController();
  const shop = async (_: unknown, shopper: number): Promise<void> => {
    while (!ended.signal.aborted) {
      const session = new Session(shopper % 2 === 0 ? addresses : addresses.toReversed(), 'shop');
      sessions.push(session);
      for (let item = 1; item <= ITEMS; item += 1) {
        await session.call(`mutation { addItemToOrder(productVariantId: ${item}, quantity: 1) { __typename } }`);
        await sleep(CLICK_PAUSE_MS);
      }
    }
  };
  await Promise.all([...Array.from({ length: SHOPPERS }, shop), during().finally(() => ended.abort())]);

  let lost = 0;
  for (const session of sessions) {
    const cart = await session.call<{ totalQuantity: number } | null>('{ activeOrder { totalQuantity } }');
    if (cart?.totalQuantity !== ITEMS) lost += 1;
  }
  return { carts: sessions.length, lost };
}
