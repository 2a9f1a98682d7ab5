/** Tests conditional requests at /key, at a real member. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setUpAuth } from '@quorate/testkit/servers/auth-server';
import { runEtcd } from '@quorate/testkit/servers/server';

test('If-Match and If-None-Match make reads, puts and deletes conditional', async (t) => {
  const server = await runEtcd(t);
  const send = (method: string, headers: Record<string, string>): Promise<Response> =>
    fetch(`http://${server.address}/key/mine`, { method, headers, ...(method === 'PUT' && { body: '{"value":"x"}' }) });
  const currentTag = async (): Promise<string> => (await send('GET', {})).headers.get('etag') ?? '';
  for (const [method, header, value, status] of [
    ['PUT', 'if-match', '*', 412],
    ['DELETE', 'if-match', '*', 404],
    ['PUT', 'if-none-match', '*', 201],
    ['PUT', 'if-none-match', '*', 412],
    ['PUT', 'if-match', 'W/"1"', 412],
    ['PUT', 'if-match', 'W/TAG', 200],
    ['GET', 'if-match', '"0", W/TAG', 200],
    ['PUT', 'if-none-match', 'W/TAG', 412],
    ['HEAD', 'if-none-match', 'TAG', 304],
    ['PUT', 'if-none-match', '2', 400],
    ['PUT', 'if-match', '"0", TAG', 200],
    ['GET', 'if-none-match', 'W/TAG', 304],
    ['GET', 'if-none-match', '"0"', 200],
    ['GET', 'if-match', '"0"', 412],
    ['DELETE', 'if-match', '"0"', 412],
    ['DELETE', 'if-match', 'TAG', 200],
    ['PUT', 'if-none-match', '"0"', 201],
  ] as const) {
    const before = await currentTag();
    const response = await send(method, { [header]: value.replace('TAG', before) });
    const isChanged = (await currentTag()) !== before;
    assert.deepEqual(
      [response.status, isChanged],
      [status, method !== 'GET' && status < 300],
      `${method} ${header}: ${value}`,
    );
    if (status === 304) {
      assert.deepEqual(
        ['etag', 'content-length'].map((name) => response.headers.get(name)),
        [before, null],
      );
    }
  }
  const headers = { 'if-match': await currentTag() };
  const racing = await Promise.all([1, 2, 3, 4].map(() => send('PUT', headers)));
  assert.equal(racing.filter(({ ok }) => ok).length, 1);

  const { reader, writer } = await setUpAuth(server);
  for (const authorization of [reader, writer]) {
    for (const method of ['PUT', 'DELETE']) {
      assert.equal((await send(method, { authorization, 'if-match': '*' })).status, 403);
    }
  }
});

test('a value that is not UTF-8 is refused, with the route that can return it', async (t) => {
  const { member, address } = await runEtcd(t);
  for (const bytes of [1, 5000]) {
    await member.kv.put('city', Buffer.alloc(bytes, 0xf6));
    const response = await fetch(`http://${address}/key/city`);
    assert.equal(response.status, 406);
    assert.match(await response.text(), /\/v3\/kv\/range/);
  }
});
