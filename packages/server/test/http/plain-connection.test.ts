/** Tests the parser of the fast path, which answers simple key requests without node:http. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { parsePlainRequest } from '../../src/http/plain-request.js';
import { create, text } from './plain-connection-setup.js';

function parse(bytes: string): ReturnType<typeof parsePlainRequest> {
  return parsePlainRequest(Buffer.from(bytes, 'latin1'), undefined);
}

function request(line: string, ...fields: string[]): string {
  return `${[line, ...fields].join('\r\n')}\r\n\r\n`;
}

describe('fast HTTP request parser', () => {
  it('requests from curl, fetch, Go and wrk are accepted', () => {
    const body = '{"key":"a","value":"b"}';
    const clients = {
      curl: `POST /key HTTP/1.1\r\nHost: localhost:8888\r\nUser-Agent: curl/7.88.1\r\nAccept: */*\r\nContent-Length: 23\r\nContent-Type: application/x-www-form-urlencoded\r\n\r\n${body}`,
      fetch: `POST /key HTTP/1.1\r\nhost: localhost:8888\r\nconnection: keep-alive\r\ncontent-type: text/plain;charset=UTF-8\r\naccept: */*\r\naccept-language: *\r\nsec-fetch-mode: cors\r\nuser-agent: node\r\naccept-encoding: gzip, deflate\r\ncontent-length: 23\r\n\r\n${body}`,
      go: `POST /key HTTP/1.1\r\nHost: localhost:8888\r\nUser-Agent: Go-http-client/1.1\r\nContent-Length: 23\r\nAccept-Encoding: gzip\r\n\r\n${body}`,
      wrk: `POST /key HTTP/1.1\r\nHost: localhost:8888\r\nContent-Length: 23\r\n\r\n${body}`,
    };
    for (const [name, bytes] of Object.entries(clients)) {
      const plain = parse(bytes);
      assert.deepEqual([plain?.method, plain?.path, plain?.body?.toString()], ['POST', '/key', body], name);
    }
  });

  it('parsed headers are reused only if the next request has identical headers', () => {
    const first = parse(text(create('a', 'bb')));
    const again = parsePlainRequest(Buffer.from(text(create('c', 'dd'))), first?.fields);
    assert.equal(again?.fields, first?.fields);
    assert.equal(again?.body?.toString(), '{"key":"c","value":"dd"}');
    const longer = parsePlainRequest(Buffer.from(text(create('c', 'ddd'))), first?.fields);
    assert.equal(longer?.body?.toString(), '{"key":"c","value":"ddd"}');
  });

  it('unsupported requests are left for node:http to parse', () => {
    const unusual = {
      'another path': request('GET /hello HTTP/1.1', 'Host: x'),
      'another method': request('HEAD /key/a HTTP/1.1', 'Host: x'),
      'a method in small letters': request('get /key/a HTTP/1.1', 'Host: x'),
      'another version': request('GET /key/a HTTP/1.0', 'Host: x'),
      'an absolute target': request('GET http://x/key/a HTTP/1.1', 'Host: x'),
      'bytes beyond ASCII in its target': request('GET /key/\xe9 HTTP/1.1', 'Host: x'),
      'a space more': request('GET  /key/a HTTP/1.1', 'Host: x'),
      'no host': request('GET /key/a HTTP/1.1'),
      'two hosts': request('GET /key/a HTTP/1.1', 'Host: x', 'Host: y'),
      'an unknown field': request('GET /key/a HTTP/1.1', 'Host: x', 'X-A: b'),
      'a field that begins like a known one': request('GET /key/a HTTP/1.1', 'Host: x', 'Accept-Charset: b'),
      'a field that ends like a known one': request('GET /key/a HTTP/1.1', 'Host: x', 'X-Host: b'),
      'a space in front of a colon': request('GET /key/a HTTP/1.1', 'Host : x'),
      'a folded field': request('GET /key/a HTTP/1.1', 'Host: x', ' y'),
      'a bare line feed': 'GET /key/a HTTP/1.1\r\nHost: x\nAccept: y\r\n\r\n',
      'a carriage return in a field': request('GET /key/a HTTP/1.1', 'Host: x\ry'),
      'a zero byte in a field': request('GET /key/a HTTP/1.1', 'Host: x\0'),
      'bytes beyond ASCII in a field': request('GET /key/a HTTP/1.1', 'Host: \xe9'),
      'a connection that ends': request('GET /key/a HTTP/1.1', 'Host: x', 'Connection: close'),
      'an upgrade': request('GET /key/a HTTP/1.1', 'Host: x', 'Connection: upgrade', 'Upgrade: h2c'),
      'an expectation': request('POST /key HTTP/1.1', 'Host: x', 'Expect: 100-continue', 'Content-Length: 0'),
      'a body in chunks': `${request('POST /key HTTP/1.1', 'Host: x', 'Transfer-Encoding: chunked')}0\r\n\r\n`,
      'two lengths': `${request('POST /key HTTP/1.1', 'Host: x', 'Content-Length: 1', 'Content-Length: 1')}1`,
      'a signed length': `${request('POST /key HTTP/1.1', 'Host: x', 'Content-Length: +1')}1`,
      'a length in two numbers': `${request('POST /key HTTP/1.1', 'Host: x', 'Content-Length: 1, 1')}1`,
      'no number for a length': request('POST /key HTTP/1.1', 'Host: x', 'Content-Length: '),
      'less than its body': request('POST /key HTTP/1.1', 'Host: x', 'Content-Length: 1'),
      'more than its body': `${request('POST /key HTTP/1.1', 'Host: x', 'Content-Length: 1')}12`,
      'a body of a read': `${request('GET /key/a HTTP/1.1', 'Host: x', 'Content-Length: 1')}1`,
      'another behind it': request('GET /key/a HTTP/1.1', 'Host: x').repeat(2),
      'half a head': 'GET /key/a HTTP/1.1\r\nHost: x\r\n',
      'a long head': request('GET /key/a HTTP/1.1', 'Host: x', `User-Agent: ${'x'.repeat(4096)}`),
    };
    for (const [what, bytes] of Object.entries(unusual)) assert.equal(parse(bytes), undefined, what);
    assert.notEqual(parse(request('GET /key/a HTTP/1.1', 'Host: x', 'User-Agent: y')), undefined);
  });
});
