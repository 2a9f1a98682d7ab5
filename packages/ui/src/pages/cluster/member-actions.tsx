/** The actions of the Members page. Each explains its impact first, and shows the error if the leader rejects it. */
import { signal } from '@preact/signals';
import type { VNode } from 'preact';
import { useEffect } from 'preact/hooks';
import { call, messageOf } from '../../common/calls.js';
import { formatCount } from '../../common/format.js';
import { session } from '../../common/session.js';
import { Button, Dialog, toast } from '../../kit/index.js';
import type { MemberView, Overview } from '../../protocol/cluster.js';
import { nameOf, quorumAfter } from './sentence.js';

type Kind = 'transfer-leadership' | 'promote' | 'remove';

interface DialogTexts {
  readonly action: string;
  readonly cost: readonly (string | false)[];
  readonly done: string;
}

interface Props {
  readonly overview: Overview;
  readonly member: MemberView;
}

function dialogTextsOf(kind: Kind, { overview, member }: Props): DialogTexts {
  const { id, name, lag = 0, isVoter } = member;
  if (kind === 'promote') {
    return {
      action: `Promote ${name}`,
      cost: [quorumAfter(overview, member, 1), 'The leader will refuse the promotion until the learner has caught up.'],
      done: `${name} is a voter`,
    };
  }

  if (kind === 'remove') {
    return {
      action: `Remove ${name}`,
      cost: [
        `${name} will stop, and can rejoin only as a new member with an empty data directory.`,
        isVoter ? quorumAfter(overview, member, -1) : 'This member is a learner, so the quorum will not change.',
        id === overview.leaderId && 'This member is the leader, so writes will pause until a new leader is elected.',
        id === overview.selfId &&
          'This member serves this page, so you will have to reopen the page on another member.',
      ],
      done: `${name} was removed`,
    };
  }

  const leader = overview.leaderId === undefined ? 'The leader' : nameOf(overview, overview.leaderId);
  return {
    action: `Make ${name} the leader`,
    cost: [
      `${leader} holds new writes back, sends ${name} ${lag === 0 ? 'its latest entries' : `the ${formatCount(lag, 'entry', 'entries')} that it lacks`}, and lets it start an election. Writes usually wait for a few round trips and disk syncs.`,
      'No acknowledged write is lost, and watches and leases continue.',
      `If ${name} does not take over within an election timeout, ${leader} remains the leader.`,
      `If another voter has a higher priority than ${name}, the leadership moves to that voter by itself: within seconds, or after ten minutes if that voter is the present leader.`,
    ],
    done: `${name} is the leader`,
  };
}

/** Returns the reason why no change can be made now, if there is one. */
function disabledReasonOf({ leaderId }: Overview): string | undefined {
  if (session.value?.isRoot === false) return 'Changing the cluster requires the root role.';
  return leaderId === undefined ? 'There is no leader to make the change.' : undefined;
}

/** The change whose dialog is open. The dialog outlives its button, which goes when the member's role changes. */
const pendingChange = signal<{ readonly kind: Kind; readonly id: string } | undefined>(undefined);

function openChangeDialog(kind: Kind, { id }: MemberView): void {
  pendingChange.value = { kind, id };
}

/** The button that promotes a learner, or makes a follower the leader. */
export function PromoteButton({ overview, member, small }: Props & { readonly small?: boolean }): VNode | null {
  if (member.role === 'leader') return null;
  const isUnresponsive = member.isVoter && (member.contact === 'unreachable' || member.contact === 'silent');
  return (
    <Button
      icon={member.isVoter ? 'crown' : 'up'}
      kind={small ? 'quiet' : undefined}
      small={small}
      writes
      disabled={
        disabledReasonOf(overview) ??
        (isUnresponsive ? `${member.name} is not responding.` : member.isStuck && `${member.name} is stuck.`)
      }
      onClick={() => openChangeDialog(member.isVoter ? 'transfer-leadership' : 'promote', member)}
    >
      {member.isVoter ? 'Make leader' : 'Promote'}
    </Button>
  );
}

export function MemberActions({ overview, member }: Props): VNode {
  return (
    <>
      <PromoteButton overview={overview} member={member} />
      <span class="grow" />
      <Button
        kind="danger"
        icon="trash"
        writes
        disabled={
          disabledReasonOf(overview) ??
          (member.isVoter && overview.health.voters === 1 && 'A cluster cannot lose its last voter.')
        }
        onClick={() => openChangeDialog('remove', member)}
      >
        Remove
      </Button>
    </>
  );
}

function close(): void {
  pendingChange.value = undefined;
}

export function ChangeDialog({ overview }: { readonly overview: Overview }): VNode | null {
  useEffect(() => close, []);
  const member = overview.members.find(({ id }) => id === pendingChange.value?.id);
  const isGone = member === undefined && pendingChange.value !== undefined;
  useEffect(() => {
    if (!isGone) return;
    close();
    toast('The member has left the cluster.');
  }, [isGone]);
  if (member === undefined || pendingChange.value === undefined) return null;

  const { kind, id } = pendingChange.value;
  const { action, cost, done } = dialogTextsOf(kind, { overview, member });
  const change = async (): Promise<void> => {
    await call(`members/${kind}`, { id }).catch((error: unknown) => {
      throw new Error(messageOf(error).replace(id, () => member.name));
    });
    toast(done);
  };

  return (
    <Dialog title={`${action}?`} action={action} danger={kind === 'remove'} onClose={close} onAction={change}>
      {cost.map((sentence) => sentence && <p key={sentence}>{sentence}</p>)}
    </Dialog>
  );
}
