/** Tests which requests count as slow, and the bounds of the log and of measurements. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { LoadTable, ROWS_MAX } from '../../src/traffic/load-table.js';
import { MEASUREMENTS_MAX, Measurements, prefixOf } from '../../src/traffic/measurements.js';
import { LINES_PER_SECOND } from '../../src/traffic/slow-requests.js';
import { type EndedRequest, Traffic } from '../../src/traffic/traffic.js';

const ONE = { requests: 1, bytes: 10, milliseconds: 1 };
const PUT: EndedRequest = {
  protocol: 'grpc',
  method: 'Put',
  kind: 'write',
  sender: { authorization: 'token', certificateName: undefined, address: '[::1]:4000' },
  key: 'jobs/7',
  outcome: 'OK',
  hasResult: true,
  begunMs: 0,
  milliseconds: 500,
  phases: { waitMs: 1, diskMs: 2, replicationMs: 3, applyMs: 4, responseMs: 0 },
  requestBytes: 20,
  responseBytes: 30,
};

function logged(): { readonly traffic: Traffic; readonly lines: object[] } {
  const lines: object[] = [];
  const callers = { isAuthEnabled: true, identify: () => ({ user: 'anna', revision: undefined }) };
  return {
    lines,
    traffic: new Traffic(
      callers,
      { warn: (fields) => void lines.push(fields) },
      { slowRequestMs: 300, slowApplyMs: 100 },
    ),
  };
}

describe('slow requests', () => {
  it('a request is recorded as slow when its total time or apply time exceeds the threshold', () => {
    const { traffic } = logged();
    assert.equal(traffic.wants(99), false);
    traffic.ended({ ...PUT, milliseconds: 299 });
    traffic.ended({ ...PUT, method: 'Lock', kind: undefined });
    traffic.ended(PUT);
    traffic.ended({
      ...PUT,
      milliseconds: 110,
      phases: { waitMs: 10, diskMs: 0, replicationMs: 0, applyMs: 100, responseMs: 0 },
    });
    assert.deepEqual(
      traffic.slow
        .latest()
        .map(({ user, milliseconds, applyMs, responseMs }) => [user, milliseconds, applyMs, responseMs]),
      [
        ['anna', 500, 4, 490],
        ['anna', 110, 100, 0],
      ],
    );
    traffic.configure({ slowRequestMs: 0, slowApplyMs: 0 });
    assert.equal(traffic.wants(1e9), false);
  });

  it("the log has only a key's first segment, and only if that is short", () => {
    const { traffic, lines } = logged();
    const id = 'Zm9yIHlvdXIgZXllcyBvbmx5';
    for (const key of [`sess:${id}`, `/registry/secrets/${id}`, id, `${id}/user`]) traffic.ended({ ...PUT, key });
    assert.deepEqual(
      lines.map((line) => (line as { key?: string }).key),
      ['sess:', '/registry/', undefined, undefined],
    );
  });

  it('logging of slow requests is rate-limited, and omitted requests are summarized in one line', async () => {
    const { traffic, lines } = logged();
    for (let count = 0; count < 1000; count += 1) traffic.ended(PUT);
    assert.deepEqual([lines.length, traffic.slow.total], [LINES_PER_SECOND, 1000]);
    while (lines.length === LINES_PER_SECOND) await delay(20);
    assert.deepEqual(lines.at(-1), { requests: 1000 - LINES_PER_SECOND });
  });
});

describe('traffic measurement', () => {
  it('keys are grouped by their prefix up to a separator character', () => {
    const keys = ['colour', 'jobs/7', 'user:7:name', '/registry/pods/default/web', '/'];
    assert.deepEqual(
      keys.map((key) => prefixOf(key, 2)),
      ['colour', 'jobs/', 'user:7:', '/registry/pods/', '/'],
    );
  });

  it('the top sources of load are found even if they first appear late in the measurement', () => {
    const table = new LoadTable();
    for (let count = 0; count < 20_000; count += 1) {
      table.add(`once ${count}`, ONE);
      if (count === 5000) table.add('large', { ...ONE, bytes: 1e6 });
      if (count >= 10_000 && count % 10 === 0) table.add('frequent', ONE);
      assert.ok(table.size <= ROWS_MAX);
    }
    assert.deepEqual(
      table.largest(1).map(({ name, requests }) => [name, requests]),
      [
        ['frequent', 1000],
        ['large', 1],
      ],
    );
  });

  it('a new measurement is refused when too many are already running', () => {
    const measurements = new Measurements();
    const ids = Array.from({ length: MEASUREMENTS_MAX + 1 }, (_, id) => String(id));
    for (const id of ids) measurements.serve({ id, depth: 1 });
    measurements.count('host', 'Put', 'a/b', ONE);
    assert.deepEqual(
      ids.map((id) => measurements.serve({ id })?.total),
      [...ids.slice(1).map(() => ONE), undefined],
    );
    assert.equal(measurements.isRunning, false);
  });
});
