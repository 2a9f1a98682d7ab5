/** Lets a test meet a long queue with few jobs. */
import { after, before } from 'node:test';
import { Backlog } from '@quorate/queue/dispatch/backlog';

export const PAGE_JOBS = 8;

/** Shortens the pages of the workers that the tests of a file start. */
export function shortenPages(): void {
  const { pageJobs } = Backlog;
  before(() => void (Backlog.pageJobs = PAGE_JOBS));
  after(() => void (Backlog.pageJobs = pageJobs));
}
