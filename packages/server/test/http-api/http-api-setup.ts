/** The setup that the in-process tests of the HTTP API share. */
import { FakeMember } from '@quorate/testkit/servers/fake-member';
import type { HttpResponse } from '../../src/http/types.js';
import { HttpApi } from '../../src/http-api/api.js';

export const LIMITS = { keyBytesMax: 100, valueBytesMax: 200, keysMax: 3 };

export function setUp(limits = LIMITS): { member: FakeMember; api: HttpApi; faults: unknown[] } {
  const member = new FakeMember();
  const faults: unknown[] = [];
  const api = new HttpApi(member, {
    limits,
    version: { etcdserver: '3.7.1' },
    metrics: { contentType: 'text/plain', render: () => Promise.resolve('x 1\n') },
    onFault: (error) => faults.push(error),
  });
  return { member, api, faults };
}

export async function call(
  api: HttpApi,
  method: string,
  path: string,
  body?: string | Uint8Array,
  headers: Record<string, string> = {},
): Promise<HttpResponse> {
  return api.handle({ method, path, headers, body: body === undefined ? undefined : Buffer.from(body as string) });
}

export const entry = (key: string, value = 'b'): string => JSON.stringify({ key, value });
