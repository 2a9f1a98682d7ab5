/** The playground: a real cluster on this machine, whose members the user kills and disconnects. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { call } from '../../common/calls.js';
import { formatDuration, formatTime } from '../../common/format.js';
import { useStream } from '../../common/stream.js';
import { Button, confirm, ErrorState, Loading, Notice, Page, Section, Status } from '../../kit/index.js';
import type { PlaygroundEvent, PlaygroundState, PlaygroundUpdate } from '../../protocol/playground.js';
import { Clients, Verdict } from './clients.js';
import { toneOf } from './common.js';
import { Controls } from './controls.js';
import { Experiments } from './experiments.js';
import { Logs } from './logs.js';
import { Ring } from './ring.js';

const EVENTS_SHOWN = 100;

async function resetCluster(): Promise<void> {
  const body = 'All members are killed and their data is deleted. A new cluster takes their place.';
  if (await confirm({ title: 'Start afresh?', body, action: 'Start afresh', danger: true })) {
    await call('playground/cluster', { kind: 'reset' });
  }
}

function Summary({ state: { phase, summary } }: { readonly state: PlaygroundState }): VNode {
  if (phase === 'lost') {
    const fresh = <Button onClick={() => call('playground/cluster', { kind: 'reset' })}>Start a new cluster</Button>;
    return (
      <Notice tone="bad" title={summary.text} actions={fresh}>
        {summary.why}
      </Notice>
    );
  }
  return (
    <div class="playground-summary">
      <strong>
        <Status tone={toneOf(summary.tone)}>{summary.text}</Status>
      </strong>
      <p class="muted">{summary.why}</p>
    </div>
  );
}

function Events({ events }: { readonly events: readonly PlaygroundEvent[] }): VNode {
  return (
    <Section title="What happened" summary="Newest first">
      <div class="playground-events" role="log" aria-label="Events" tabIndex={0}>
        {events.toReversed().map(({ id, atMs, tone, text, why }) => (
          <div key={id} class={`playground-event ${tone === 'action' ? 'accent is-action' : toneOf(tone)}`}>
            <time class="label">{formatTime(atMs).slice(-8)}</time>
            <p>{text}</p>
            {why && <p class="muted">{why}</p>}
          </div>
        ))}
      </div>
    </Section>
  );
}

/** Adds an update's events to the earlier ones. A stream that was opened again repeats events. */
function mergeUpdates(before: PlaygroundUpdate | undefined, update: PlaygroundUpdate): PlaygroundUpdate {
  const firstId = update.events[0]?.id ?? Infinity;
  const earlier = before?.events.filter(({ id }) => id < firstId) ?? [];
  return { ...update, events: [...earlier, ...update.events].slice(-EVENTS_SHOWN) };
}

export function PlaygroundPage(): VNode {
  const [update, setUpdate] = useState<PlaygroundUpdate | undefined>(undefined);
  const [chosen, choose] = useState<string | undefined>(undefined);
  const { error } = useStream('playground', {}, (next) => {
    setUpdate((before) => mergeUpdates(before, next));
    choose((name) => name ?? next.state.leader);
  });

  if (update === undefined || error !== undefined) {
    return <Page title="Playground">{error === undefined ? <Loading /> : <ErrorState error={error} />}</Page>;
  }

  const { state, events, messages } = update;
  const { members, membersMax, electionMs, delaysMs } = state;
  const member = members.find(({ name }) => name === chosen) ?? members[0];

  const actions = (
    <>
      <Button
        icon="plus"
        disabled={members.length >= membersMax && `The playground supports at most ${membersMax} members.`}
        onClick={() => call('playground/cluster', { kind: 'add' })}
      >
        Add a member
      </Button>
      <Button icon="done" onClick={() => call('playground/cluster', { kind: 'heal' })}>
        Heal everything
      </Button>
      <Button icon="retry" onClick={resetCluster}>
        Start afresh
      </Button>
    </>
  );

  const pace = `Slowed down: messages take ${formatDuration(delaysMs.normal)}, timeouts ${formatDuration(electionMs)}`;
  return (
    <Page title="Playground" summary={pace} actions={actions}>
      <div class="playground">
        <div class="playground-main">
          <Summary state={state} />
          <div class="playground-stage">
            <Ring state={state} messages={messages} chosen={member?.name} onChoose={choose} />
            {member && <Controls state={state} member={member} />}
          </div>
          <Logs members={members} />
          <Clients clients={state.clients} />
        </div>
        <div class="playground-side">
          {state.phase !== 'lost' && <Experiments state={state} onChoose={choose} />}
          <Verdict verdict={state.clients.verdict} isLost={state.phase === 'lost'} />
          <Events events={events} />
        </div>
      </div>
    </Page>
  );
}
