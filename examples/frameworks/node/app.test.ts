import assert from 'node:assert/strict';
import { after, beforeEach, test } from 'node:test';
import { keepStore } from 'quorate';
import { testStore } from 'quorate/testing';
import request from 'supertest';
import { getStore } from './store.ts';

// The application may ask for its store as it loads, so it is imported only after this call.
keepStore('shop', () => testStore());
const { app } = await import('./app.ts');

beforeEach(async () => {
  await getStore.close(); // keepStore() would keep an open store
  keepStore('shop', () => testStore());
});
after(() => getStore.close());

test('a visit queues a mail', async () => {
  await request(app).get('/visit').expect(200);

  const store = await getStore();
  assert.equal((await store.queue('mail').counts()).ready, 1);
});
