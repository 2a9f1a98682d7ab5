/** The page Members. */
import type { VNode } from 'preact';
import { Page } from '../../kit/index.js';

export function MembersPage(): VNode {
  return <Page title="Members" />;
}
