/** The navigation, and below it the switches that apply to all pages. */
import type { VNode } from 'preact';
import { theme, timeStyle } from '../common/preferences.js';
import { href, route } from '../common/route.js';
import { logOut, session } from '../common/session.js';
import { Button, Icon, KeyText, Segmented } from '../kit/index.js';
import { Logo } from './logo.js';
import { closeOverlay, overlay } from './overlay.js';
import { pages } from './pages.js';

function Switches(): VNode {
  return (
    <div class="switches">
      <span>Theme</span>
      <Segmented
        label="Theme"
        options={[
          { value: 'system', label: 'Auto' },
          { value: 'light', label: 'Light' },
          { value: 'dark', label: 'Dark' },
        ]}
        value={theme.value}
        onChange={(value) => {
          theme.value = value;
        }}
      />
      <span>Times</span>
      <Segmented
        label="Times"
        options={[
          { value: 'relative', label: 'Ago' },
          { value: 'local', label: 'Local' },
          { value: 'utc', label: 'UTC' },
        ]}
        value={timeStyle.value}
        onChange={(value) => {
          timeStyle.value = value;
        }}
      />
    </div>
  );
}

export function Sidebar(): VNode {
  const all = pages();
  const user = session.value?.user;

  return (
    <nav class="sidebar" aria-label="Pages">
      <div class="brand">
        <Logo />
        <strong>Quorate</strong>
        <span class="label">{session.value?.version}</span>
      </div>
      {[...new Set(all.map(({ group }) => group))].map((group) => (
        <div key={group} class="nav-group">
          {group && <p class="label">{group}</p>}
          {all
            .filter((page) => page.group === group)
            .map(({ name, title, icon }) => (
              <a
                key={name}
                href={href(name)}
                aria-current={name === route.value.page ? 'page' : undefined}
                onClick={closeOverlay}
              >
                <Icon name={icon} />
                {title}
              </a>
            ))}
        </div>
      ))}
      <Switches />
      <div class="sidebar-foot">
        <Button
          kind="quiet"
          small
          icon="keyboard"
          onClick={() => {
            overlay.value = 'help';
          }}
        >
          Shortcuts
        </Button>
        {user !== undefined && (
          <span class="sidebar-user">
            <KeyText value={user} />
          </span>
        )}
        {session.value?.loginBy === 'password' && (
          <Button kind="quiet" small icon="logout" label="Log out" onClick={logOut} />
        )}
      </div>
    </nav>
  );
}
