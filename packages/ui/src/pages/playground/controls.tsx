/** The buttons that inject and heal faults of the chosen member and its links. */
import type { VNode } from 'preact';
import { call } from '../../common/calls.js';
import { Button, runWithErrorToast, Segmented } from '../../kit/index.js';
import type { LinkState, MemberActionKind, PlaygroundMember, PlaygroundState } from '../../protocol/playground.js';
import { isIsolated, linkOf } from './common.js';

const LINK_STATES: readonly { readonly value: LinkState; readonly label: string }[] = [
  { value: 'normal', label: 'Works' },
  { value: 'slow', label: 'Slow' },
  { value: 'cut', label: 'Cut' },
];

export function Controls({
  state,
  member,
}: {
  readonly state: PlaygroundState;
  readonly member: PlaygroundMember;
}): VNode {
  const { name, process, pid, address } = member;
  const button = (kind: MemberActionKind, text: string, disabled: string | false = false): VNode => (
    <Button
      label={`${text} ${name}`}
      disabled={disabled}
      onClick={() => call('playground/member', { kind, member: name })}
    >
      {text}
    </Button>
  );

  // A button and its opposite share one element, so the focus stays there and a second Enter undoes the first.
  return (
    <section class="playground-controls" aria-label={`Controls of ${name}`}>
      <div>
        <h2>{name}</h2>
        <p class="label">{pid === undefined ? 'No process' : `Process ${pid} · ${address}`}</p>
      </div>
      <div class="playground-buttons">
        {pid === undefined ? button('start', 'Start') : button('kill', 'Kill')}
        {process === 'paused'
          ? button('resume', 'Resume')
          : button('pause', 'Pause', process !== 'running' && `${name} is not running.`)}
        {isIsolated(state, name) ? button('reconnect', 'Reconnect') : button('isolate', 'Isolate')}
        {button('wipe', 'Wipe', process === 'wiped' && `${name} has no data.`)}
        {button('remove', 'Remove')}
      </div>
      <div class="playground-links">
        <h3 class="label">Links</h3>
        {state.members.map(
          ({ name: to }) =>
            to !== name && (
              <div key={to}>
                {to}
                <Segmented
                  label={`Link between ${name} and ${to}`}
                  options={LINK_STATES}
                  value={linkOf(state, name, to)}
                  onChange={(next) =>
                    void runWithErrorToast(() => call('playground/link', { from: name, to, state: next }))
                  }
                />
              </div>
            ),
        )}
      </div>
    </section>
  );
}
