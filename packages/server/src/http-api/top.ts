/** Serves `GET /cluster/top`, which responds when its measurement is over. */
import * as responses from '../http/responses.js';
import type { HttpResponse } from '../http/types.js';
import { type LoadSource, measureCluster } from '../traffic/cluster-load.js';
import { MEASUREMENT_MS_MAX, MEASUREMENTS_MAX } from '../traffic/measurements.js';

const SECONDS_MIN = 0.1;
const DEPTH_MAX = 16;

/**
 * Number of measurements that each member is coordinating. Each one makes all members write two reports, even if its
 * client has left.
 */
const activeMeasurements = new WeakMap<LoadSource, number>();

export async function top(reports: LoadSource | undefined, query: string): Promise<HttpResponse> {
  if (reports === undefined) {
    return responses.jsonError(501, 'unsupported', 'this member does not provide load reports');
  }

  const parameters = new URLSearchParams(query);
  const seconds = Number(parameters.get('seconds') ?? 2);
  const depth = Number(parameters.get('depth') ?? 2);
  const secondsMax = MEASUREMENT_MS_MAX / 1000;
  if (!(seconds >= SECONDS_MIN && seconds <= secondsMax)) {
    return responses.jsonError(
      400,
      'invalid-argument',
      `"seconds" must be a number from ${SECONDS_MIN} to ${secondsMax}`,
    );
  }
  if (!(Number.isInteger(depth) && depth >= 1 && depth <= DEPTH_MAX)) {
    return responses.jsonError(400, 'invalid-argument', `"depth" must be an integer from 1 to ${DEPTH_MAX}`);
  }

  const count = activeMeasurements.get(reports) ?? 0;
  if (count >= MEASUREMENTS_MAX) {
    return responses.jsonError(
      503,
      'busy',
      `too many load measurements: a member can run at most ${MEASUREMENTS_MAX} at a time`,
    );
  }

  activeMeasurements.set(reports, count + 1);
  try {
    return responses.json(200, await measureCluster(reports, seconds * 1000, depth));
  } finally {
    activeMeasurements.set(reports, (activeMeasurements.get(reports) ?? 1) - 1);
  }
}
