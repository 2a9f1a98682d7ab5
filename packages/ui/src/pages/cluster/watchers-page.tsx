/** The page Watchers. */
import type { VNode } from 'preact';
import { Page } from '../../kit/index.js';

export function WatchersPage(): VNode {
  return <Page title="Watchers" />;
}
