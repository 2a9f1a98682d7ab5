/** Metrics of the rate limits. */
import type { RequestLimits } from '../auth/request-limits.js';
import type { MetricRow } from './scraped.js';

const USER = { limit: 'user' } as const;
const ADDRESS = { limit: 'address' } as const;

export const LIMIT_ROWS: readonly MetricRow<Pick<RequestLimits, 'refused'>>[] = [
  [
    'quorate_requests_refused_total',
    'counter',
    'Requests rejected by the per-user or per-address rate limit.',
    ({ refused }) => [
      { value: refused.user, labels: USER },
      { value: refused.address, labels: ADDRESS },
    ],
    ['limit'],
  ],
];
