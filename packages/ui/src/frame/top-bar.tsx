/** The bar above every page: breadcrumbs, the command palette's button, and the connection status. */
import { computed } from '@preact/signals';
import { Fragment, type VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { call } from '../common/calls.js';
import { now } from '../common/clock.js';
import { connection, resume } from '../common/connection.js';
import { formatAge, formatTime } from '../common/format.js';
import { HEALTH_LABELS, otherMembers, overview, streamError } from '../common/overview.js';
import { useResource } from '../common/resource.js';
import { href, route } from '../common/route.js';
import { endpoint, session } from '../common/session.js';
import { visibleText } from '../common/text.js';
import { Button, type Crumb, crumbs, Icon, KeyText, Pill, Status, type Tone } from '../kit/index.js';
import type { NameColor } from '../protocol/session.js';
import { overlay } from './overlay.js';
import type { PageEntry } from './pages.js';
import { PALETTE_KEYS } from './shortcuts.js';

/** Milliseconds between two checks of whether the member responds, and the timeout of each. */
const PROBE_MS = 2000;

const TONES: Readonly<Record<NameColor, Tone>> = {
  red: 'bad',
  amber: 'warn',
  green: 'ok',
  blue: 'accent',
  purple: 'past',
};

/** The name of the member that serves the page. The playground serves its page itself. */
const member = computed(() => {
  const self = overview.value?.members.find(({ id }) => id === overview.value?.selfId);
  return self === undefined || session.value?.isPlayground ? location.host : self.name;
});

function Breadcrumbs({ page }: { readonly page: PageEntry | undefined }): VNode {
  const steps: readonly Crumb[] = [...(page ? [{ label: page.title, href: href(page.name) }] : []), ...crumbs.value];
  return (
    <nav class="path" aria-label="Path">
      <span class="path-member" title="The member that serves this page">
        <KeyText value={member.value} />
      </span>
      {steps.map(({ label, href: address }, at) => (
        <Fragment key={at}>
          <Icon name="right" />
          {address === undefined ? <span>{label}</span> : <a href={address}>{label}</a>}
        </Fragment>
      ))}
    </nav>
  );
}

function HealthStatus(): VNode | null {
  const health = overview.value?.health;
  if (!connection.value.isUp) return <Status tone="bad">Disconnected</Status>;
  if (session.value?.copy) return null;
  if (health === undefined) return <Status>{streamError.value === undefined ? 'Connecting' : 'Unknown'}</Status>;
  return (
    <a class="health" href={href('overview')}>
      <Status tone={health.level}>{HEALTH_LABELS[health.state]}</Status>
    </a>
  );
}

export function TopBar({ page }: { readonly page: PageEntry | undefined }): VNode {
  const environment = session.value?.environment;

  return (
    <header class="top-bar">
      <span class="menu-button">
        <Button
          kind="quiet"
          icon="menu"
          label="Menu"
          onClick={() => {
            overlay.value = 'menu';
          }}
        />
      </span>
      {environment && <Pill tone={TONES[environment.color]}>{environment.name}</Pill>}
      <Breadcrumbs page={page} />
      {session.value?.isReadOnly && <Pill title={session.value.readOnlyReason}>Read-only</Pill>}
      {/* The playground sees all members. One member's view, perhaps from behind a cut link, would contradict it. */}
      {page?.name !== 'playground' && <HealthStatus />}
      <button
        type="button"
        class="find"
        onClick={() => {
          overlay.value = 'palette';
        }}
      >
        <Icon name="search" />
        <span>Find</span>
        <kbd>{PALETTE_KEYS}</kbd>
      </button>
    </header>
  );
}

/** Says which files `quorate ui --offline` has read, and of when they are. */
export function CopyNotice(): VNode | null {
  const copy = session.value?.copy;
  if (copy === undefined) return null;
  const { source, revision, writtenMs, caveat } = copy;
  const time = writtenMs === undefined ? '' : `, last written at ${formatTime(writtenMs)}`;
  return (
    <div class="strip accent">
      <Icon name="info" />
      <p class="grow">
        <strong>This is a copy</strong> of {source} at revision {revision}
        {time}. It does not change. {caveat}
      </p>
    </div>
  );
}

/** Links to the same view at the other members. */
function OtherMembers(): VNode | null {
  const { protocol } = new URL(endpoint());
  if (otherMembers.value.length === 0) return null;
  return (
    <>
      {' '}
      Or open it on another member:{' '}
      {otherMembers.value.map(({ name, clientAddress }, at) => (
        <>
          {at > 0 && ', '}
          <a href={`${protocol}//${clientAddress}/ui/${href(route.value.page, route.value.params)}`}>
            <KeyText value={name} />
          </a>
        </>
      ))}
      .
    </>
  );
}

/** Says why no reports arrive. A call that succeeds meanwhile shows that only the stream is held up. */
function Outage({ lastHeardAt }: { readonly lastHeardAt: number }): VNode {
  const isPlayground = session.value?.isPlayground;
  const name = isPlayground ? 'The cluster' : visibleText(member.value);
  const ask = (): Promise<unknown> => call('session', {}, AbortSignal.timeout(PROBE_MS));
  // The playground responds even without members.
  const probe = useResource(isPlayground ? undefined : ask, [], { everyMs: PROBE_MS });
  const hasResponded = probe.data !== undefined && probe.error === undefined;
  const [responds, setResponds] = useState(false);
  // A member that has just restarted responds before the stream's next retry, so the stream gets its chance first.
  useEffect(() => {
    setResponds(false);
    if (!hasResponded) return undefined;
    resume();
    const timer = setTimeout(() => setResponds(true), PROBE_MS);
    return () => clearTimeout(timer);
  }, [hasResponded]);
  return (
    <div class="strip warn">
      <Icon name="alert" />
      <p class="grow">
        <strong role="alert">{responds ? 'Live reports do not arrive.' : `${name} cannot be reached.`}</strong>{' '}
        {responds
          ? 'Other requests succeed, so a proxy may be buffering the reports.'
          : `What you see is ${formatAge(now.value - lastHeardAt)} old.`}{' '}
        The page keeps trying.
        {!responds && !isPlayground && <OtherMembers />}
      </p>
      <Button small onClick={resume}>
        Try now
      </Button>
    </div>
  );
}

export function Disconnected(): VNode | null {
  const state = connection.value;
  return state.isUp ? null : <Outage lastHeardAt={state.lastHeardAt} />;
}
