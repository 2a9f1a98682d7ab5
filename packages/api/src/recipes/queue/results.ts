/** The records of finished jobs, for queues with `keepDoneMs`. */
import { messageOf } from '../../common/errors.js';
import { jsonOf } from '../../common/json.js';
import { octets } from '../../common/octets.js';
import { type StoredJob, textOfJob, unparsedJobIn } from './keys.js';

/** Most bytes of a record. A request of the default size then has room for the job's other keys, and for its completion. */
const BYTES_MAX = 1024 * 1024;

/**
 * Returns the record of a job whose handler has returned `result`. The work is done, so a result that cannot be kept must not fail the
 * job: the record then has an error in its place.
 */
export function recordOf(stored: Uint8Array, result: unknown, doneAt: number): Uint8Array {
  const { value, ...job } = unparsedJobIn(stored) ?? { value: 'null', failures: 0 };
  const encoded = (valueJson: string, ending: Pick<StoredJob, 'result' | 'error'>): Uint8Array =>
    octets(textOfJob(valueJson, { ...job, token: undefined, error: undefined, doneAt, ...ending }));
  const fitting = (ending: Pick<StoredJob, 'result' | 'error'>): Uint8Array => {
    const whole = encoded(value, ending);
    return whole.length <= BYTES_MAX ? whole : encoded('null', ending);
  };
  try {
    const record = fitting(result === undefined ? {} : { result: jsonOf('the result', result) });
    if (record.length <= BYTES_MAX) return record;
    return fitting({ error: `the result is too large to be kept; allowed: ${BYTES_MAX} bytes` });
  } catch (error) {
    return fitting({ error: messageOf(error) });
  }
}
