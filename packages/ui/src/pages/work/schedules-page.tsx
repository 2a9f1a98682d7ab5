/** The page Schedules. */
import type { VNode } from 'preact';
import { Page } from '../../kit/index.js';

export function SchedulesPage(): VNode {
  return <Page title="Schedules" />;
}
