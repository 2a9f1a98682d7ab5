import assert from 'node:assert/strict';
import { afterEach, beforeEach, test } from 'node:test';
import { keepStore } from 'quorate';
import { testStore } from 'quorate/testing';
import request from 'supertest';
import { app } from './app.ts';
import { getStore } from './store.ts';

beforeEach(async () => {
  const getTestStore = keepStore('shop', () => testStore());
  await getTestStore();
});
afterEach(() => getStore.close());

test('a visit queues a mail', async () => {
  await request(app).get('/visit').expect(200);

  const store = await getStore();
  assert.equal((await store.queue('mail').counts()).ready, 1);
});
