/** The page Overview. */
import type { VNode } from 'preact';
import { Page } from '../../kit/index.js';

export function OverviewPage(): VNode {
  return <Page title="Overview" />;
}
