/** The page Leases. */
import type { VNode } from 'preact';
import { Page } from '../../kit/index.js';

export function LeasesPage(): VNode {
  return <Page title="Leases" />;
}
