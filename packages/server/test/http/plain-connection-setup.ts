/** The setup that the tests of HTTP's fast path share. */
import type { FailureMode } from '@quorate/testkit/servers/fake-member';

export interface Asked {
  readonly method: string;
  readonly path: string;
  readonly body?: string;
  readonly trouble?: FailureMode;
}

export function head({ method, path, body }: Asked, more = ''): string {
  const length = body === undefined ? '' : `Content-Length: ${Buffer.byteLength(body)}\r\n`;
  return `${method} ${path} HTTP/1.1\r\nHost: x\r\nUser-Agent: test\r\n${length}${more}\r\n`;
}

export const create = (key: string, value: string): Asked => ({
  method: 'POST',
  path: '/key',
  body: JSON.stringify({ key, value }),
});
export const text = (asked: Asked, more = ''): string => head(asked, more) + (asked.body ?? '');
