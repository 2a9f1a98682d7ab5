// A small load test of the local cluster: start it with `npm start` or `make run1` to `run3`, then `k6 run perf.js`.
// Each second, one user writes a fresh key to node1, and reads it from node2.
import { check, sleep } from 'k6';
import http from 'k6/http';
import { Trend } from 'k6/metrics';

const NODE1 = 'http://localhost:8888';
const NODE2 = 'http://localhost:8889';

const setKey = new Trend('dkv_set_key', true);
const getKey = new Trend('dkv_get_key', true);

// The threshold makes k6 exit with an error if a check fails.
export const options = { vus: 1, duration: '10s', thresholds: { checks: ['rate==1'] } };

export default function writeAndRead() {
  const key = `perf-${Date.now()}-${__VU}`;
  const value = `value-${__ITER}`;

  const written = http.post(`${NODE1}/key`, JSON.stringify({ key, value }));
  setKey.add(written.timings.duration);
  check(written, { 'the write returns 201': ({ status }) => status === 201 });

  sleep(1);

  const read = http.get(http.url`${NODE2}/key/${key}`);
  getKey.add(read.timings.duration);
  check(read, { 'the read returns 200 and the value': ({ status }) => status === 200 && read.json()[key] === value });

  // The key is deleted because /key limits the number of keys, which repeated runs would reach.
  const deleted = http.del(http.url`${NODE1}/key/${key}`);
  check(deleted, { 'the delete returns 200': ({ status }) => status === 200 });
}
