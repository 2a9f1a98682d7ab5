/** Tests both log formats: JSON for machines and text for people. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createLog } from '../../src/startup/log.js';
import { traceToLog } from '../../src/startup/trace-log.js';

function lines(
  format: 'json' | 'text',
  level: 'info' | 'debug' = 'info',
): { log: ReturnType<typeof createLog>; written: string[] } {
  const written: string[] = [];
  const log = createLog({ level, format, bindings: { member: 'node1' }, write: (line) => written.push(line) });
  return { log, written };
}

test('a JSON log line contains the time, level name, message and fields', () => {
  const { log, written } = lines('json');
  log.info({ port: 1 }, 'listening');
  const { time, ...rest } = JSON.parse(written[0] ?? '') as Record<string, unknown>;
  assert.ok(!Number.isNaN(Date.parse(String(time))));
  assert.deepEqual(rest, { level: 'info', member: 'node1', port: 1, msg: 'listening' });
});

test('IDs are logged in hexadecimal, as in commands and metrics', () => {
  const { log, written } = lines('json');
  log.info({ id: 1720785456898623, leaderId: 0, index: 255 }, 'ready');
  const { id, leaderId, index } = JSON.parse(written[0] ?? '') as Record<string, unknown>;
  assert.deepEqual([id, leaderId, index], ['61d0b95e4a23f', '0', 255]);
});

test('the text log format prints one line per event, followed by any stack trace', () => {
  const { log, written } = lines('text');
  log.warn({ reason: 'no route', port: 1, nothing: '' }, 'refused');
  log.error({ err: new Error('broken') }, 'fault');
  assert.match(
    written[0] ?? '',
    /^\d\d:\d\d:\d\d\.\d{3} WARN {2}refused member=node1 reason="no route" port=1 nothing=""\n$/,
  );
  assert.match(written[1] ?? '', /^\S+ ERROR fault member=node1\n {4}Error: broken\n {4}at /);
});

test('control characters are escaped in text log lines', () => {
  const { log, written } = lines('text');
  log.warn({ name: '\x1b[31mred', peer: 'a\nb' }, 'x\ny');
  assert.match(written[0] ?? '', /WARN {2}x\\ny member=node1 name="?\\+(?:u001b|x1b)\[31mred"? peer="a\\+nb"\n$/);
});

test('messages below the log level are not written', () => {
  const { log, written } = lines('json');
  log.debug('quiet');
  assert.deepEqual(written, []);
});

test('role changes and warnings are logged by default, but routine trace events are not', () => {
  const { log, written } = lines('text');
  const trace = traceToLog(log);
  trace.event('configuration', { index: 1 });
  trace.event('something-new', {});
  trace.event('role', { role: 'leader', term: 2 });
  trace.event('log-torn-tail', { bytes: 3 });
  assert.equal(written.length, 2);
  assert.match(written[0] ?? '', /INFO {2}role member=node1 role=leader term=2/);
  assert.match(written[1] ?? '', /WARN {2}log-torn-tail/);
});

test('the "from" and "to" log fields show member IDs in hexadecimal and versions in decimal', () => {
  const { log, written } = lines('json');
  const trace = traceToLog(log);
  trace.event('snapshot-installed', { from: 0xabc });
  trace.event('snapshot-sent', { to: 0xdef });
  trace.event('priority-handover', { to: 0xfed });
  trace.event('cluster-version', { from: 10, to: 11 });

  assert.match(written.join(''), /"from":"0*abc".*"to":"0*def".*"to":"0*fed".*"from":10,"to":11/s);
});
