/** The page Keys. */
import type { VNode } from 'preact';
import { Page } from '../../kit/index.js';

export function KeysPage(): VNode {
  return <Page title="Keys" />;
}
