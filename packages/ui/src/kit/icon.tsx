/** Icons: strokes on a grid of 16 by 16. */
import type { VNode } from 'preact';

const CIRCLE = 'M8 1.75a6.25 6.25 0 1 0 0 12.5 6.25 6.25 0 0 0 0-12.5Z';

export type IconName =
  | 'alert'
  | 'back'
  | 'bolt'
  | 'check'
  | 'clock'
  | 'close'
  | 'code'
  | 'copy'
  | 'crown'
  | 'done'
  | 'down'
  | 'download'
  | 'edit'
  | 'eye'
  | 'filter'
  | 'folder'
  | 'history'
  | 'info'
  | 'key'
  | 'keyboard'
  | 'lease'
  | 'left'
  | 'lock'
  | 'logout'
  | 'members'
  | 'menu'
  | 'moon'
  | 'more'
  | 'overview'
  | 'pause'
  | 'pin'
  | 'play'
  | 'plus'
  | 'queue'
  | 'retry'
  | 'right'
  | 'schedule'
  | 'search'
  | 'sun'
  | 'trash'
  | 'undo'
  | 'up'
  | 'upload'
  | 'user';

const PATHS: Readonly<Record<IconName, string>> = {
  alert: 'M8 2 14.5 13.5h-13ZM8 6.5v3M8 11.5v.01',
  back: 'M13 8H3M7 4 3 8l4 4',
  bolt: 'M9 1.75 3.25 9H8l-1 5.25L12.75 7H8Z',
  check: 'm3 8.5 3.25 3.25L13 4.5',
  clock: `${CIRCLE}M8 4.75V8l2.25 1.5`,
  close: 'm4 4 8 8M12 4l-8 8',
  code: 'M5 4.5 1.75 8 5 11.5M11 4.5 14.25 8 11 11.5M9 3 7 13',
  copy: 'M5.75 5.75h8v8h-8ZM10.25 3.5V2.25h-8v8H3.5',
  crown: 'M2.75 12.25 2 4.75l3.5 2.5L8 3l2.5 4.25L14 4.75l-.75 7.5Z',
  done: `${CIRCLE}M5.25 8.25l2 2 3.5-4`,
  down: 'm4 6 4 4 4-4',
  download: 'M8 2v8M4.75 7 8 10.25 11.25 7M2.75 13.5h10.5',
  edit: 'm10.75 2.5 2.75 2.75-7.75 7.75-3.5.75.75-3.5Z',
  eye: 'M1.5 8S4 3.5 8 3.5 14.5 8 14.5 8 12 12.5 8 12.5 1.5 8 1.5 8ZM8 6.25a1.75 1.75 0 1 0 0 3.5 1.75 1.75 0 0 0 0-3.5Z',
  filter: 'M2 4h12M4.5 8h7M6.75 12h2.5',
  folder: 'M1.75 3.25H6l1.5 1.75h6.75v7.75H1.75Z',
  history: 'M2 8a6 6 0 1 0 1.9-4.4L2 5.5M2 2.5v3h3M8 5v3.25l2.25 1.25',
  info: `${CIRCLE}M8 7.5V11M8 5.25v.01`,
  key: 'M5.25 7.75a3 3 0 1 0 0 6 3 3 0 0 0 0-6ZM7.5 8.5l6-6M11.5 4.5l2 2M9.5 6.5 11 8',
  keyboard: 'M1.75 3.75h12.5v8.5H1.75ZM4.75 6.5v.01M8 6.5v.01M11.25 6.5v.01M5.25 9.5h5.5',
  lease: 'M4 2h8M4 14h8M5 2v2.5L8 8l3-3.5V2M5 14v-2.5L8 8l3 3.5V14',
  left: 'm10 4-4 4 4 4',
  lock: 'M3.25 7.25h9.5v6.5h-9.5ZM5.25 7.25V5a2.75 2.75 0 0 1 5.5 0v2.25',
  logout: 'M6 2.5H2.75v11H6M6.5 8h7.25M11 5l3 3-3 3',
  members: 'M2.25 2.75h11.5v4.25H2.25ZM2.25 9h11.5v4.25H2.25ZM4.75 4.9v.01M4.75 11.1v.01',
  menu: 'M2.5 4h11M2.5 8h11M2.5 12h11',
  moon: 'M13.75 9.5A6 6 0 1 1 6.5 2.25 5.2 5.2 0 0 0 13.75 9.5Z',
  more: 'M3 7.5v1M8 7.5v1M13 7.5v1',
  overview: 'M1.5 8.5h3L6.5 3l3 10 2-4.5h3',
  pause: 'M5.5 3.5v9M10.5 3.5v9',
  pin: 'M5.5 2h5M6.25 2v4L4 9.5h8L9.75 6V2M8 9.5V14',
  play: 'M4.75 3v10L13 8Z',
  plus: 'M8 3v10M3 8h10',
  queue: 'm8 2 6.25 3L8 8 1.75 5ZM1.75 8 8 11l6.25-3M1.75 11 8 14l6.25-3',
  retry: 'M14 8a6 6 0 1 1-1.9-4.4L14 5.5M14 2.5v3h-3',
  right: 'm6 4 4 4-4 4',
  schedule: 'M2.25 3.5h11.5v10.25H2.25ZM2.25 6.75h11.5M5.25 2v2.5M10.75 2v2.5',
  search: 'M7 2.25a4.75 4.75 0 1 0 0 9.5 4.75 4.75 0 0 0 0-9.5ZM10.5 10.5l3.25 3.25',
  sun: 'M8 5.25a2.75 2.75 0 1 0 0 5.5 2.75 2.75 0 0 0 0-5.5ZM8 1.5v1M8 13.5v1M1.5 8h1M13.5 8h1M3.4 3.4l.7.7M11.9 11.9l.7.7M3.4 12.6l.7-.7M11.9 4.1l.7-.7',
  trash: 'M2.5 4.25h11M6 4.25v-2h4v2M3.75 4.25l.6 9.5h7.3l.6-9.5',
  undo: 'M5.5 3 2.5 6l3 3M2.5 6h7.25a3.5 3.5 0 0 1 0 7H7',
  up: 'm4 10 4-4 4 4',
  upload: 'M8 10.25v-8M4.75 5.25 8 2l3.25 3.25M2.75 13.5h10.5',
  user: 'M8 2.25a2.75 2.75 0 1 0 0 5.5 2.75 2.75 0 0 0 0-5.5ZM2.75 14a5.3 4.3 0 0 1 10.5 0',
};

/** An icon is decoration: the text or label beside it carries the meaning. */
export function Icon({ name }: { readonly name: IconName }): VNode {
  return (
    <svg class="icon" viewBox="0 0 16 16" aria-hidden="true">
      <path d={PATHS[name]} />
    </svg>
  );
}
