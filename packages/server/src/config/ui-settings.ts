/** Settings of the web page. */
import type { NameColor } from '@quorate/ui/protocol/session';
import { choice, type Kind, text } from './kinds.js';
import { type Setting, setting } from './setting.js';

export interface UiConfig {
  /**
   * Undefined means `on` if the server listens only on loopback or authentication is enabled, and otherwise
   * `read-only`.
   */
  readonly ui: 'on' | 'read-only' | 'off' | undefined;
  readonly uiName: string | undefined;
  readonly uiColor: NameColor;
  readonly uiFrameAncestors: readonly string[];
}

export const NAME_COLORS: readonly NameColor[] = ['red', 'amber', 'green', 'blue', 'purple'];

/** An origin in a Content-Security-Policy. The pattern allows no character that could begin another directive. */
export const FRAME_ANCESTOR: RegExp = /^https?:\/\/(?:\*\.)?[a-z\d][a-z\d.-]*(?::\d{1,5})?$/i;

const ancestorList: Kind<readonly string[]> = {
  allowed: 'origins separated by commas, such as https://portal.example.org or https://*.example.org',
  parse(given) {
    const parts = given.split(',').map((part) => part.trim().replace(/\/$/, ''));
    return parts.every((part) => FRAME_ANCESTOR.test(part)) ? parts : undefined;
  },
  format: (value) => value.join(','),
};

export const uiSettings: { readonly [K in keyof UiConfig]: Setting<NonNullable<UiConfig[K]>> } = {
  ui: setting(
    'QUORATE_UI',
    choice('on', 'read-only', 'off'),
    'access mode of the web UI at /ui/: "on", "read-only" or "off" (default: ' +
      '"on" if the server listens only on loopback or authentication is enabled, otherwise "read-only")',
  ),
  uiName: setting(
    'QUORATE_UI_NAME',
    text('1 to 40 printable characters', /^\P{Cc}{1,40}$/u),
    'environment name to display to all visitors of the web UI, such as "production"',
  ),
  uiColor: setting(
    'QUORATE_UI_COLOR',
    choice(...NAME_COLORS),
    'colour in which the web UI displays the environment name set by QUORATE_UI_NAME',
    { default: 'blue' },
  ),
  uiFrameAncestors: setting(
    'QUORATE_UI_FRAME_ANCESTORS',
    ancestorList,
    'comma-separated origins allowed to embed the web UI in a frame',
    { default: [] },
  ),
};
