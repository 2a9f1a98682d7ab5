/** The page Locks. */
import type { VNode } from 'preact';
import { Page } from '../../kit/index.js';

export function LocksPage(): VNode {
  return <Page title="Locks" />;
}
