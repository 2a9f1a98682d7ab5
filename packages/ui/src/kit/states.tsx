/** The states that a view shows instead of its data: empty, loading and failed. */
import type { ComponentChildren, VNode } from 'preact';
import { CallError, isTransient, messageOf } from '../common/calls.js';
import { connection } from '../common/connection.js';
import { overview } from '../common/overview.js';
import type { Resource } from '../common/resource.js';
import { href } from '../common/route.js';
import { Button } from './button.js';
import { CodeSamples, type Samples } from './code.js';
import { Icon, type IconName } from './icon.js';
import { Notice } from './status.js';
import { Time } from './values.js';

interface StateProps {
  readonly title: string;
  readonly children?: ComponentChildren;
  readonly actions?: ComponentChildren;
}

function State(
  props: StateProps & { readonly icon: IconName; readonly tone?: string; readonly samples?: Samples | undefined },
): VNode {
  const { icon, tone = 'neutral', title, children, samples, actions } = props;
  return (
    <div class="state" role={tone === 'bad' ? 'alert' : undefined}>
      <span class={`state-icon ${tone}`}>
        <Icon name={icon} />
      </span>
      <strong>{title}</strong>
      {children && <p>{children}</p>}
      {samples && <CodeSamples samples={samples} />}
      {actions && <div class="row">{actions}</div>}
    </div>
  );
}

/** The empty state of a list that has no items yet. The code samples show how to create the first one. */
export function NothingYet(
  props: StateProps & { readonly icon: IconName; readonly samples?: Samples | undefined },
): VNode {
  return <State {...props} />;
}

/** A search or filter matches nothing. */
export function NothingFound({
  onClear,
  ...props
}: StateProps & { readonly onClear?: (() => void) | undefined }): VNode {
  return <State icon="search" actions={onClear && <Button onClick={onClear}>Clear search</Button>} {...props} />;
}

/** The empty state of a list that should be empty, such as failed jobs. */
export function AllDone(props: StateProps): VNode {
  return <State icon="check" tone="ok" {...props} />;
}

/**
 * Says why loading failed. The state of the connection or the cluster explains a failure better than the call's own
 * message.
 */
function Reason({ error }: { readonly error: unknown }): ComponentChildren {
  if (!isTransient(error)) return messageOf(error);
  if (!connection.value.isUp) {
    return 'This data does not arrive from the member. The page will show it as soon as it does.';
  }
  if (overview.value === undefined || overview.value.leaderId !== undefined) return messageOf(error);
  return (
    <>
      The cluster has no leader, so no member knows the current data. The <a href={href('overview')}>overview</a> says
      what to do.
    </>
  );
}

export function ErrorState({
  error,
  onRetry,
}: {
  readonly error: unknown;
  readonly onRetry?: (() => unknown) | undefined;
}): VNode {
  if (error instanceof CallError && error.code === 'permission-denied') {
    return (
      <State icon="lock" title="You do not have permission to view this">
        {messageOf(error)}
      </State>
    );
  }

  return (
    <State
      icon="alert"
      tone="bad"
      title="Failed to load this content"
      actions={
        onRetry && (
          <Button icon="retry" onClick={onRetry}>
            Try again
          </Button>
        )
      }
    >
      <Reason error={error} />
    </State>
  );
}

export function Loading(): VNode {
  return (
    <div class="loading" role="progressbar" aria-label="Loading">
      <span />
      <span />
      <span />
    </div>
  );
}

/**
 * Shows a resource. If loading it again fails, the old data stays, with its age: a failure never looks like an empty
 * list.
 */
export function Loaded<T>({
  resource,
  children,
}: {
  readonly resource: Resource<T>;
  readonly children: (data: T) => ComponentChildren;
}): VNode {
  const { data, error, loadedAt, reload } = resource;
  if (data === undefined) return error === undefined ? <Loading /> : <ErrorState error={error} onRetry={reload} />;

  // The app shell reports a lost connection once for the whole page.
  const isStale = error !== undefined && connection.value.isUp;
  return (
    <>
      {isStale && (
        <Notice
          tone="warn"
          title={
            <>
              This is old data, loaded <Time at={loadedAt} />.
            </>
          }
          actions={
            <Button small onClick={reload}>
              Try again
            </Button>
          }
        >
          <Reason error={error} />
        </Notice>
      )}
      {children(data)}
    </>
  );
}
