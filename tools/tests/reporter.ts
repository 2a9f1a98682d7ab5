/**
 * A reporter for node:test that writes the events of events.ts. It runs in the test process, where the errors are still
 * objects.
 */
import type { TestEvent } from 'node:test/reporters';
import { inspect } from 'node:util';
import { BOUNDARY, type Cost, type Event, PREFIX } from './events.js';

/** Matches the counts that node:test reports as diagnostics at its end. */
const COUNT = /^(?:tests|suites|pass|fail|cancelled|skipped|todo|duration_ms) [\d.]+$/;

/** Matches the diagnostic with which node:test reports an error that is thrown after the end of its test. */
const LATE_ERROR = /asynchronous activity after the test ended/;

/** The reason with which Node.js 20 skips a test that `--name` leaves out. Later versions report no such test. */
const FILTERED_OUT = 'test name does not match pattern';

function failure(name: string, error: Error & { readonly failureType?: string }): Event | undefined {
  // The subtests have reported their own failures.
  if (error.failureType === 'subtestsFailed') return undefined;
  const thrown = error.cause ?? error;
  return { kind: 'failed', name, details: typeof thrown === 'string' ? thrown : inspect(thrown, { depth: 6 }) };
}

/** `open` has the names of the test that began last and of its parents, outermost first. */
function translate({ type, data }: TestEvent, open: string[]): Event | undefined {
  if (type === 'test:start') open.splice(data.nesting, open.length, data.name);

  if (type === 'test:diagnostic') {
    const { message: text } = data;
    if (text.startsWith(BOUNDARY)) return { kind: 'boundary', used: JSON.parse(text.slice(BOUNDARY.length)) as Cost };
    if (LATE_ERROR.test(text)) return { kind: 'failed', name: 'an error after the end of a test', details: text };
    return COUNT.test(text) ? undefined : { kind: 'note', text };
  }

  if (type !== 'test:pass' && type !== 'test:fail') return undefined;
  const name = [...open.slice(0, data.nesting), data.name].join(' > ');
  if (type === 'test:fail') return failure(name, data.details.error);
  if (data.skip === FILTERED_OUT) return undefined;
  if (data.skip !== undefined && data.skip !== false) {
    const [reason = ''] = (data.skip === true ? `no reason given for "${data.name}"` : data.skip).split('\n');
    return { kind: 'skipped', name, reason };
  }
  if (data.todo !== undefined && data.todo !== false) return { kind: 'skipped', name, reason: 'marked as todo' };
  return data.details.type === 'suite' || name === BOUNDARY ? undefined : { kind: 'passed', name };
}

export default async function* reporter(source: AsyncIterable<TestEvent>): AsyncGenerator<string> {
  const open: string[] = [];
  for await (const reported of source) {
    const event = translate(reported, open);
    if (event === undefined) continue;
    // The reader of these lines also splits at Unicode's line separators, which JSON leaves as they are.
    yield `${PREFIX}${JSON.stringify(event).replaceAll('\u2028', '\\u2028').replaceAll('\u2029', '\\u2029')}\n`;
  }
}
