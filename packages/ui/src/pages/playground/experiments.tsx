/** Suggests experiments to a newcomer. Each has two clicks: one injects a fault, and one heals it. */
import { signal } from '@preact/signals';
import type { VNode } from 'preact';
import { useEffect } from 'preact/hooks';
import { call } from '../../common/calls.js';
import { Button } from '../../kit/index.js';
import type { MemberActionKind, PlaygroundState } from '../../protocol/playground.js';

interface Experiment {
  readonly title: string;
  readonly question: string;
  /** The members that get the fault. */
  readonly target: 'leader' | 'follower' | 'majority';
  readonly kind: MemberActionKind;
  readonly verb: string;
  readonly observation: string;
  readonly healLabel: string;
  readonly isSerializable?: boolean;
}

const EXPERIMENTS: readonly Experiment[] = [
  {
    title: 'Kill the leader',
    question: 'All writes go through the leader. What happens if its process dies?',
    target: 'leader',
    kind: 'kill',
    verb: 'Kill',
    observation:
      'The followers find its port closed, and elect the one with the longest log at once. After a pause of the leader instead, they wait until the bar of a timeout runs out.',
    healLabel: 'Start it again',
  },
  {
    title: 'Cut off the leader',
    question: 'A leader without links still gets writes from clients. Can the cluster end up with two histories?',
    target: 'leader',
    kind: 'isolate',
    verb: 'Isolate',
    observation:
      'Its new entries stay hollow, because no majority stores them. Wait for the next leader, then reconnect and watch those entries go.',
    healLabel: 'Reconnect it',
  },
  {
    title: 'Cut off a follower',
    question:
      'A follower without links calls for elections again and again. Does it depose the leader when it returns?',
    target: 'follower',
    kind: 'isolate',
    verb: 'Isolate',
    observation:
      'Watch its term. A member first asks whether it could win, and raises its term only if a majority says yes.',
    healLabel: 'Reconnect it',
  },
  {
    title: 'Lose the majority',
    question: 'The leader survives, but too few others do. Does it continue alone?',
    target: 'majority',
    kind: 'kill',
    verb: 'Kill',
    observation:
      'The leader steps down, and writes are refused or end unknown. No acknowledged write is lost: the verdict holds when the others return.',
    healLabel: 'Start them again',
  },
  {
    title: 'Lose a disk',
    question: 'A member comes back without its data. May it vote as before?',
    target: 'follower',
    kind: 'wipe',
    verb: 'Wipe',
    observation: 'Its log is gone. Start it, and watch it return as a learner that votes only after it has caught up.',
    healLabel: 'Start it again',
  },
  {
    title: 'Catch a stale read',
    question:
      'Serializable reads skip the leader, so they are fast and work on a member without links. What is the price?',
    target: 'follower',
    kind: 'isolate',
    verb: 'Read serializably and isolate',
    isSerializable: true,
    observation:
      'Readers now get old values after newer ones were acknowledged. The checker’s verdict fails, and names a read that proves it.',
    healLabel: 'Back to linearizable reads',
  },
];

/** The current experiment. It is module state, so that it survives a visit to another page. */
const progress = signal({ place: 0, isBroken: false });

/** Returns no names unless all members follow one leader, because an experiment's text describes only that case. */
function targetsOf({ target }: Experiment, { members, leader }: PlaygroundState): readonly string[] {
  const followers = members.filter(
    (one) => one.process === 'running' && one.role === 'follower' && one.leader === leader,
  );
  if (leader === undefined || followers.length < members.length - 1) return [];
  if (target === 'leader') return [leader];
  return followers.slice(target === 'follower' ? -1 : -Math.ceil(members.length / 2)).map(({ name }) => name);
}

async function heal(): Promise<void> {
  await call('playground/reads', { consistency: 'linearizable' });
  await call('playground/cluster', { kind: 'heal' });
}

export function Experiments({
  state,
  onChoose,
}: {
  readonly state: PlaygroundState;
  readonly onChoose: (name: string) => void;
}): VNode {
  const { place, isBroken } = progress.value;
  const experiment = EXPERIMENTS[place] as Experiment;
  const { title, question, kind, verb, observation, healLabel, isSerializable } = experiment;
  const targets = targetsOf(experiment, state);

  const move = (step: number): void => {
    progress.value = { place: (place + step + EXPERIMENTS.length) % EXPERIMENTS.length, isBroken: false };
  };

  const begin = async (): Promise<void> => {
    onChoose(targets[0] ?? '');
    if (isSerializable) await call('playground/reads', { consistency: 'serializable' });
    for (const member of targets) await call('playground/member', { kind, member });
    progress.value = { place, isBroken: true };
  };

  const end = async (): Promise<void> => {
    await heal();
    move(1);
  };

  const isHealthy =
    state.clients.consistency === 'linearizable' &&
    state.links.every((link) => link.state === 'normal') &&
    state.members.every(({ pid, process }) => pid !== undefined && process !== 'paused');
  // Other buttons end an experiment too, such as "Start afresh".
  useEffect(() => {
    if (isHealthy) progress.value = { ...progress.peek(), isBroken: false };
  }, [isHealthy]);

  const next = (): readonly [text: string, click?: () => Promise<unknown>] => {
    if (isBroken) return [healLabel, end];
    if (state.members.length < 3) return ['Add a member first', () => call('playground/cluster', { kind: 'add' })];
    if (!isHealthy) return ['Heal the cluster first', heal];
    return targets.length === 0 ? ['Waiting for the cluster'] : [`${verb} ${targets.join(', ')}`, begin];
  };
  const [text, click] = next();

  return (
    <section class="playground-experiment" aria-label="Experiments">
      <div class="row">
        <h2 class="grow">{title}</h2>
        <span class="label">
          Experiment {place + 1} of {EXPERIMENTS.length}
        </span>
        <Button kind="quiet" small repeats icon="left" label="Previous experiment" onClick={() => move(-1)} />
        <Button kind="quiet" small repeats icon="right" label="Next experiment" onClick={() => move(1)} />
      </div>
      <p>{isBroken ? observation : question}</p>
      <Button kind="primary" disabled={click === undefined} onClick={click}>
        {text}
      </Button>
    </section>
  );
}
