/** Metrics of the resource budget: the memory, requests and connections that callers use. */
import type { Budget } from '../budget/budget.js';
import type { MetricRow, Sample } from './scraped.js';

const LABELS = {
  memory: { resource: 'request_bytes' },
  unread: { resource: 'response_bytes' },
  requests: { resource: 'requests' },
  connections: { resource: 'connections' },
} as const;
const RESOURCES = Object.keys(LABELS) as (keyof typeof LABELS)[];

function perResource(field: 'used' | 'limit' | 'refusals' | 'evictions'): (budget: Budget) => readonly Sample[] {
  return (budget) => RESOURCES.map((resource) => ({ value: budget[resource][field], labels: LABELS[resource] }));
}

export const BUDGET_ROWS: readonly MetricRow<Budget>[] = [
  [
    'quorate_budget_used',
    'gauge',
    'Current client usage of each limited resource, such as memory or connections.',
    perResource('used'),
    ['resource'],
  ],
  [
    'quorate_budget_limit',
    'gauge',
    'Maximum client usage allowed for each limited resource, such as memory or connections.',
    perResource('limit'),
    ['resource'],
  ],
  [
    'quorate_budget_refusals_total',
    'counter',
    'Requests and watches rejected because the resource budget was exhausted.',
    perResource('refusals'),
    ['resource'],
  ],
  [
    'quorate_budget_evictions_total',
    'counter',
    'Requests, watches and connections evicted to stay within the resource budget.',
    perResource('evictions'),
    ['resource'],
  ],
];
