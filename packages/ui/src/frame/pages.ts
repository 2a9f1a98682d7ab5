/** Lists the pages. A page's code is loaded when the page is first opened. */
import type { ComponentType } from 'preact';
import { session } from '../common/session.js';
import type { IconName } from '../kit/index.js';

export interface PageEntry {
  /** The page's name in the URL. */
  readonly name: string;
  readonly title: string;
  /** The heading above the page in the sidebar. */
  readonly group: string;
  readonly icon: IconName;
  /** The key that opens the page when it is pressed after `g`. */
  readonly letter: string;
  readonly load: () => Promise<ComponentType>;
}

const PAGES: readonly PageEntry[] = [
  {
    name: 'overview',
    title: 'Overview',
    group: '',
    icon: 'overview',
    letter: 'o',
    load: async () => (await import('../pages/cluster/overview-page.js')).OverviewPage,
  },
  {
    name: 'playground',
    title: 'Playground',
    group: '',
    icon: 'bolt',
    letter: 'p',
    load: async () => (await import('../pages/playground/playground-page.js')).PlaygroundPage,
  },
  {
    name: 'keys',
    title: 'Keys',
    group: 'Data',
    icon: 'key',
    letter: 'k',
    load: async () => (await import('../pages/keys/keys-page.js')).KeysPage,
  },
  {
    name: 'history',
    title: 'History',
    group: 'Data',
    icon: 'history',
    letter: 'h',
    load: async () => (await import('../pages/keys/history-page.js')).HistoryPage,
  },
  {
    name: 'queues',
    title: 'Queues',
    group: 'Work',
    icon: 'queue',
    letter: 'q',
    load: async () => (await import('../pages/work/queues-page.js')).QueuesPage,
  },
  {
    name: 'schedules',
    title: 'Schedules',
    group: 'Work',
    icon: 'schedule',
    letter: 's',
    load: async () => (await import('../pages/work/schedules-page.js')).SchedulesPage,
  },
  {
    name: 'locks',
    title: 'Locks',
    group: 'Work',
    icon: 'lock',
    letter: 'l',
    load: async () => (await import('../pages/work/locks-page.js')).LocksPage,
  },
  {
    name: 'leases',
    title: 'Leases',
    group: 'Work',
    icon: 'lease',
    letter: 'e',
    load: async () => (await import('../pages/work/leases-page.js')).LeasesPage,
  },
  {
    name: 'members',
    title: 'Members',
    group: 'Cluster',
    icon: 'members',
    letter: 'm',
    load: async () => (await import('../pages/cluster/members-page.js')).MembersPage,
  },
  {
    name: 'watchers',
    title: 'Watchers',
    group: 'Cluster',
    icon: 'eye',
    letter: 'w',
    load: async () => (await import('../pages/cluster/watchers-page.js')).WatchersPage,
  },
  {
    name: 'users',
    title: 'Users',
    group: 'Cluster',
    icon: 'user',
    letter: 'u',
    load: async () => (await import('../pages/users/users-page.js')).UsersPage,
  },
  {
    name: 'backups',
    title: 'Backups',
    group: 'Operations',
    icon: 'upload',
    letter: 'b',
    load: async () => (await import('../pages/cluster/backups-page.js')).BackupsPage,
  },
  {
    name: 'checks',
    title: 'Checks',
    group: 'Operations',
    icon: 'done',
    letter: 'c',
    load: async () => (await import('../pages/cluster/checks-page.js')).ChecksPage,
  },
  {
    name: 'slow-requests',
    title: 'Slow requests',
    group: 'Operations',
    icon: 'clock',
    letter: 'r',
    load: async () => (await import('../pages/cluster/slow-requests-page.js')).SlowRequestsPage,
  },
];

/** The pages about the data. The others describe running members, which a copy lacks. */
const PAGES_OF_COPY: readonly string[] = ['keys', 'history', 'queues', 'schedules', 'locks', 'leases', 'users'];

export function pages(): readonly PageEntry[] {
  if (session.value?.copy) return PAGES.filter(({ name }) => PAGES_OF_COPY.includes(name));
  return PAGES.filter(({ name }) => name !== 'playground' || session.value?.isPlayground);
}
