/** The page History. */
import type { VNode } from 'preact';
import { Page } from '../../kit/index.js';

export function HistoryPage(): VNode {
  return <Page title="History" />;
}
