/** The layout of a page: its heading, its sections, and the panel that shows one row's details. */
import { type Signal, signal } from '@preact/signals';
import type { ComponentChildren, VNode } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { persistedSignal } from '../common/preferences.js';
import { Button } from './button.js';
import { Icon } from './icon.js';
import type { Tone } from './status.js';

export interface Crumb {
  readonly label: ComponentChildren;
  readonly href?: string;
}

/** The breadcrumbs that the top bar shows after the page's name. */
export const crumbs: Signal<readonly Crumb[]> = signal([]);

export interface PageProps {
  readonly title: ComponentChildren;
  /** A muted line of text beside the title, such as counts. */
  readonly summary?: ComponentChildren;
  /** The page's buttons. The palette offers them too. */
  readonly actions?: ComponentChildren;
  readonly path?: readonly Crumb[] | undefined;
  /** A `Panel`, while a row is open. */
  readonly panel?: ComponentChildren;
  /**
   * The text and buttons of the banner that marks a view of an old revision. The banner's colour frames the whole page.
   */
  readonly past?: ComponentChildren;
  readonly children?: ComponentChildren;
}

export function Page({ title, summary, actions, path, panel, past, children }: PageProps): VNode {
  useLayoutEffect(() => {
    if (path === undefined) return undefined;
    crumbs.value = path;
    return () => {
      crumbs.value = [];
    };
  }, [path]);

  return (
    <div class={past ? 'page in-past' : 'page'}>
      {past && (
        <div class="past-strip past">
          <Icon name="history" />
          {past}
        </div>
      )}
      <div class="page-split">
        <div class="page-body" tabIndex={0}>
          <div class="page-head">
            <h1>{title}</h1>
            {summary && <p class="muted">{summary}</p>}
            {actions && <div class="row page-actions">{actions}</div>}
          </div>
          {children}
        </div>
        {panel}
      </div>
    </div>
  );
}

export function Section(props: {
  readonly title: ComponentChildren;
  readonly summary?: ComponentChildren;
  readonly actions?: ComponentChildren;
  readonly children?: ComponentChildren;
}): VNode {
  return (
    <section class="section">
      <div class="section-head">
        <h2>{props.title}</h2>
        {props.summary && <p class="muted">{props.summary}</p>}
        {props.actions && <div class="row">{props.actions}</div>}
      </div>
      {props.children}
    </section>
  );
}

const PANEL_WIDTH_MIN = 320;
const LIST_WIDTH_MIN = 280;
const panelWidth = persistedSignal('panel width', 480);

function ResizeHandle(): VNode {
  const resize = (handle: EventTarget | null, widthOf: (panel: DOMRect) => number): void => {
    const panel = (handle as HTMLElement).parentElement as HTMLElement;
    const most = (panel.parentElement?.clientWidth ?? 0) - LIST_WIDTH_MIN;
    panelWidth.value = Math.round(Math.max(PANEL_WIDTH_MIN, Math.min(most, widthOf(panel.getBoundingClientRect()))));
  };

  return (
    <div
      class="panel-handle"
      role="separator"
      aria-label="Width of the panel"
      aria-orientation="vertical"
      aria-valuenow={panelWidth.value}
      aria-valuemin={PANEL_WIDTH_MIN}
      aria-valuemax={innerWidth}
      tabIndex={0}
      onPointerDown={(event) => {
        event.preventDefault();
        event.currentTarget.setPointerCapture(event.pointerId);
      }}
      onPointerMove={({ currentTarget, pointerId, clientX }) => {
        if (currentTarget.hasPointerCapture(pointerId)) resize(currentTarget, ({ right }) => right - clientX);
      }}
      onKeyDown={({ currentTarget, key }) => {
        const step = { ArrowLeft: 32, ArrowRight: -32 }[key];
        if (step !== undefined) resize(currentTarget, ({ width }) => width + step);
      }}
    />
  );
}

/** Shows details beside the list, or over it in a narrow window. Escape closes the panel. */
export function Panel(props: {
  readonly title: ComponentChildren;
  /** Small buttons beside the title. */
  readonly actions?: ComponentChildren;
  /** The main buttons, which stay visible at the bottom. */
  readonly footer?: ComponentChildren;
  readonly onClose: () => unknown;
  readonly children?: ComponentChildren;
}): VNode {
  const element = useRef<HTMLElement>(null);

  useLayoutEffect(() => {
    const press = (event: KeyboardEvent): void => {
      if (event.key === 'Escape' && !event.defaultPrevented && !document.querySelector('dialog[open]')) props.onClose();
    };
    addEventListener('keydown', press);
    return () => removeEventListener('keydown', press);
  }, [props.onClose]);

  // The focus stays on the row, so that the arrows go on working, unless the panel covers that row.
  useLayoutEffect(() => {
    const [opener, panel] = [document.activeElement as HTMLElement | null, element.current];
    if (matchMedia('(max-width: 900px)').matches) panel?.focus();
    return () => {
      if (panel?.contains(document.activeElement)) queueMicrotask(() => opener?.focus());
    };
  }, []);

  return (
    <section
      class="panel"
      ref={element}
      tabIndex={-1}
      aria-label="Details"
      style={{ '--width': `${panelWidth.value}px` }}
    >
      <div class="panel-head">
        <h2>{props.title}</h2>
        {props.actions}
        <Button kind="quiet" small icon="close" label="Close the panel" onClick={props.onClose} />
      </div>
      <div class="panel-body" tabIndex={0}>
        {props.children}
      </div>
      {props.footer && <div class="panel-foot row">{props.footer}</div>}
      <ResizeHandle />
    </section>
  );
}

/** A list of names and values. Values that are undefined or false are left out. */
export function PropertyList({ facts }: { readonly facts: Readonly<Record<string, ComponentChildren>> }): VNode {
  return (
    <dl class="facts">
      {Object.entries(facts).map(
        ([name, value]) =>
          value !== undefined &&
          value !== false && (
            <div key={name}>
              <dt>{name}</dt>
              <dd>{value}</dd>
            </div>
          ),
      )}
    </dl>
  );
}

export interface Stat {
  readonly label: string;
  readonly value: ComponentChildren;
  readonly note?: ComponentChildren;
  readonly tone?: Tone | undefined;
}

/** A row of key statistics. */
export function StatRow({ figures }: { readonly figures: readonly Stat[] }): VNode {
  return (
    <dl class="figures">
      {figures.map(({ label, value, note, tone }) => (
        <div key={label}>
          <dt>{label}</dt>
          <dd class={tone ? `figure toned ${tone}` : 'figure'}>{value}</dd>
          {note && <dd class="label">{note}</dd>}
        </div>
      ))}
    </dl>
  );
}
