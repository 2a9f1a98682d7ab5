/** The page Playground. */
import type { VNode } from 'preact';
import { Page } from '../../kit/index.js';

export function PlaygroundPage(): VNode {
  return <Page title="Playground" />;
}
