/** The app shell: the login form, or the sidebar and the top bar around the page that the URL selects. */
import type { ComponentType, VNode } from 'preact';
import { useEffect, useErrorBoundary, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { needsLogin } from '../common/calls.js';
import { connection, resume } from '../common/connection.js';
import { access, useOverviewStream } from '../common/overview.js';
import { useResource } from '../common/resource.js';
import { href, route } from '../common/route.js';
import { loadSession, session } from '../common/session.js';
import {
  ConfirmationDialog,
  clearToasts,
  dismissConfirmation,
  ErrorState,
  Loading,
  Modal,
  NothingFound,
  Page,
  Toasts,
  toast,
} from '../kit/index.js';
import { Login } from './login.js';
import { closeOverlay, overlay } from './overlay.js';
import { type PageEntry, pages } from './pages.js';
import { Palette } from './palette.js';
import { SampleOffer } from './sample.js';
import { Help, pressShortcut } from './shortcuts.js';
import { Sidebar } from './sidebar.js';
import { CopyNotice, Disconnected, TopBar } from './top-bar.js';

/** Milliseconds between the login form's checks of whether a login is still needed. */
const LOGIN_POLL_MS = 2000;

const loadedPages = new Map<PageEntry, ComponentType>();

function OpenPage({ entry }: { readonly entry: PageEntry }): VNode {
  // A browser remembers a failed import until the next reload, so the import waits until the member is back.
  const { isUp } = connection.value;
  const code = useResource(isUp ? async () => loadedPages.set(entry, await entry.load()).size : undefined, [isUp]);
  const [crash] = useErrorBoundary(reportError) as [unknown, unknown];
  const Content = loadedPages.get(entry);
  if (Content && !crash) return <Content />;
  // Only a page reload helps: a browser caches a failed module import, and an upgraded member has other files.
  const error =
    crash ??
    (code.error && new Error("Failed to load this page's code. The member may be down, or may have been upgraded."));
  return (
    <Page title={entry.title}>
      {error ? <ErrorState error={error} onRetry={() => location.reload()} /> : <Loading />}
    </Page>
  );
}

function Stream(): null {
  useOverviewStream();
  return null;
}

/** Returns a number that grows when the page must start anew, because its data was loaded with other permissions. */
function useAccessChanges(): number {
  const [changes, setChanges] = useState(0);
  const known = useRef<string | undefined>(undefined);
  useEffect(() => {
    const [before, present] = [known.current, access.value];
    known.current = present ?? before;
    if (before === undefined || known.current === before) return;
    toast('Your permissions have changed.');
    resume();
    // An open dialog may hold typed text, so its page only loads its data again.
    if (!document.querySelector('dialog[open]')) setChanges(changes + 1);
  }, [access.value]);
  return changes;
}

function Frame(): VNode {
  const accessChanges = useAccessChanges();
  const entry = pages().find(({ name }) => name === route.value.page);
  const environment = session.value?.environment?.name;
  const home = session.value?.copy ? 'keys' : 'overview';

  useLayoutEffect(() => {
    addEventListener('keydown', pressShortcut);
    return () => {
      removeEventListener('keydown', pressShortcut);
      closeOverlay();
      clearToasts();
    };
  }, []);

  useEffect(() => {
    document.title = [entry?.title, environment, 'Quorate'].filter(Boolean).join(' · ');
    return dismissConfirmation;
  }, [entry, environment]);

  return (
    <div class="frame">
      <button
        type="button"
        class="button skip"
        onClick={() => document.querySelector<HTMLElement>('.page-body')?.focus()}
      >
        Skip to the page
      </button>
      <Sidebar />
      <div class="sheet">
        <TopBar page={entry} />
        <main>
          <Stream />
          {entry?.name !== 'playground' && <Disconnected />}
          <CopyNotice />
          <SampleOffer />
          {entry ? (
            <OpenPage key={`${entry.name} ${accessChanges}`} entry={entry} />
          ) : (
            <Page title="Not found">
              <NothingFound
                title="There is no such page"
                actions={
                  <a class="button" href={href(home)}>
                    Go to the {home}
                  </a>
                }
              />
            </Page>
          )}
        </main>
      </div>
      {overlay.value === 'palette' && <Palette />}
      {overlay.value === 'help' && <Help />}
      {overlay.value === 'menu' && (
        <Modal class="drawer" label="Menu" closesOutside onClose={closeOverlay}>
          <Sidebar />
        </Modal>
      )}
      <ConfirmationDialog />
      <Toasts />
    </div>
  );
}

function OtherVersion(): VNode {
  const url = session.value?.endpoint && `${session.value.endpoint}/ui/`;
  return (
    <main class="gate">
      <NothingFound title="The member runs another version of Quorate">
        This page does not work with that version. Open <code>/ui/</code> of a member instead
        {url && (
          <>
            , such as <a href={url}>{url}</a>
          </>
        )}
        .
      </NothingFound>
    </main>
  );
}

export function App(): VNode {
  const { error, reload } = useResource(loadSession, [], { everyMs: needsLogin.value ? LOGIN_POLL_MS : undefined });
  if (session.value !== undefined && session.value.callsVersion !== 3) return <OtherVersion />;
  if (needsLogin.value) return <Login />;
  if (session.value !== undefined) return <Frame />;
  return <main class="gate">{error !== undefined && <ErrorState error={error} onRetry={reload} />}</main>;
}
