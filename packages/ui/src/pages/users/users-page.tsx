/** The page Users. */
import type { VNode } from 'preact';
import { Page } from '../../kit/index.js';

export function UsersPage(): VNode {
  return <Page title="Users" />;
}
