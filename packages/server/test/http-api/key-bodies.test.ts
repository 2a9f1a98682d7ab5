/** Tests the encodings of bodies at /key. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runEtcd } from '@quorate/testkit/servers/server';

test('a body with invalid UTF-8 is rejected, but a literal replacement character is accepted', async (t) => {
  const { address, member } = await runEtcd(t);
  const send = async (method: string, path: string, body: Buffer): Promise<unknown> => {
    const response = await fetch(`http://${address}${path}`, { method, body });
    return [response.status, await response.text()];
  };
  const json = '{"key":"city","value":"Zürich"}';
  const refusal = [400, 'Unable to decode body: it is not UTF-8\n'];
  for (const body of [Buffer.from(json, 'latin1'), Buffer.from(`\ufeff${json}`, 'utf16le')]) {
    assert.deepEqual([await send('POST', '/key', body), await send('PUT', '/key/city', body)], [refusal, refusal]);
  }
  assert.equal(await member.kv.get('city'), undefined);
  const added = await send('POST', '/cluster/members', Buffer.from('{"name":"Zürich","peerAddress":"p:1"}', 'latin1'));
  assert.match(String(added), /^400,.*must be a UTF-8 encoded JSON object/);
  await send('POST', '/key', Buffer.from('{"key":"city","value":"Zürich \ufffd"}'));
  assert.equal((await member.kv.get('city'))?.value.toString(), 'Zürich \ufffd');
});

test('a response declares a charset only if its body contains non-ASCII characters', async (t) => {
  const { address, member } = await runEtcd(t);
  const typeOf = async (key: string, value: string, query = ''): Promise<string | null> => {
    await member.kv.put(key, value);
    const response = await fetch(`http://${address}/key/${key}${query}`);
    await response.arrayBuffer();
    return response.headers.get('content-type');
  };

  for (const padding of ['', 'x'.repeat(300_000)]) {
    assert.equal(await typeOf('city', `${padding}Zurich`), 'application/json');
    assert.equal(await typeOf('city', `${padding}Zürich`), 'application/json; charset=utf-8');
  }
  assert.equal(await typeOf('Zürich', 'city', '?history=true'), 'application/json; charset=utf-8');
});
