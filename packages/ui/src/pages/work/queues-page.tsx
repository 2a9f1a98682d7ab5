/** The page Queues. */
import type { VNode } from 'preact';
import { Page } from '../../kit/index.js';

export function QueuesPage(): VNode {
  return <Page title="Queues" />;
}
