/** Runs Express with sessions and a rate limit in four workers of node:cluster, which share a data directory. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import { waitUntil } from '@quorate/testkit';
import { installApplication } from './application.js';

interface Visit {
  readonly visits: number;
  readonly pid: number;
  readonly isHost: boolean;
}

/** A client with a session. Each request has its own connection, so the workers take turns. */
class Visitor {
  readonly #port: number;
  #cookie = '';
  #visits = 0;

  constructor(port: number) {
    this.#port = port;
  }

  async request(): Promise<IncomingMessage> {
    const request = get({ host: '127.0.0.1', port: this.#port, agent: false, headers: { cookie: this.#cookie } });
    const [response] = (await once(request, 'response')) as [IncomingMessage];
    this.#cookie ||= response.headers['set-cookie']?.[0]?.split(';')[0] ?? '';
    return response;
  }

  /** Visits eight times, and checks that the session and the rate limit count every visit. */
  async round(): Promise<readonly Visit[]> {
    const visits: Visit[] = [];
    while (visits.length < 8) {
      const response = await this.request();
      const body = await text(response);
      assert.equal(response.statusCode, 200, body);
      const visit = JSON.parse(body) as Visit;
      this.#visits += 1;
      assert.equal(visit.visits, this.#visits);
      assert.equal(response.headers['x-ratelimit-remaining'], String(24 - this.#visits));
      visits.push(visit);
    }
    return visits;
  }
}

const pidsOf = (visits: readonly Visit[]): readonly number[] => [...new Set(visits.map(({ pid }) => pid))];
const hostsOf = (visits: readonly Visit[]): readonly number[] => pidsOf(visits.filter(({ isHost }) => isHost));

test('sessions and rate limits survive when the worker that hosts the store is killed', async (t) => {
  const application = await installApplication(t, 'express-workers');
  if (application === undefined) return;
  const server = spawn(process.execPath, ['server.mjs'], {
    cwd: application.folder,
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  // The workers end with their primary. They share its output, so `close` waits for them too.
  const closed = once(server, 'close');
  const errors = text(server.stderr);
  let output = '';
  server.stdout.setEncoding('utf8').on('data', (more: string) => {
    output += more;
  });
  const ports = (): readonly number[] => Array.from(output.matchAll(/listening (\d+)\n/g), ([, port]) => Number(port));
  try {
    await waitUntil(() => ports().length === 4, 'four workers');
    const visitor = new Visitor(ports()[0] ?? 0);
    const before = await visitor.round();
    assert.equal(pidsOf(before).length, 4);
    const [host, ...otherHosts] = hostsOf(before);
    assert.ok(host !== undefined && otherHosts.length === 0);

    process.kill(host, 'SIGKILL');
    await waitUntil(() => output.includes('exit'));
    await visitor.round();

    await waitUntil(() => ports().length === 5, 'the replacement of the killed worker');
    const after = await visitor.round();
    assert.deepEqual([pidsOf(after).length, hostsOf(after).length], [4, 1]);
    assert.equal((await visitor.request()).resume().statusCode, 429);
  } finally {
    server.kill('SIGKILL');
    await closed;
    assert.equal(await errors, '');
  }
});
