/**
 * Decides, at the leader, whether a member that cannot trust its data gets a new identity. The member has lost its
 * votes and its log, so one configuration change removes its id and adds a learner with its name and addresses [B35]
 * [B66].
 *
 * The other members must commit that change by themselves, which proves that they are a healthy majority.
 */
import { isVoter, type MemberId } from '@quorate/raft';
import { type StateMachine } from '@quorate/state-machine';
import type { ReplaceRequest } from '@quorate/transport/wire';
import { type Failure, failure } from '../common/failure.js';
import { memberIdText } from '../common/member-id.js';
import { type AddPlan, type ClusterView, planJoining } from './membership.js';

/** `newId` is an id that no member has or ever had. */
export function planReplace(
  view: ClusterView,
  store: Pick<StateMachine, 'alarms'>,
  { id, instance }: ReplaceRequest,
  newId: MemberId,
): AddPlan {
  const { memberList, config } = view;
  if (!/^[\da-f]{32}$/.test(instance)) {
    return refused('invalid-argument', 'the instance id must be 32 hexadecimal digits');
  }

  const present = memberList.get(id);
  if (present === undefined) {
    const granted = memberList.list().find((member) => member.instance === instance);
    // A repeated request gets the same new id, unless that id is already a voter. The request then comes from an older
    // copy of the data directory, which lacks that voter's votes and log.
    if (granted !== undefined && !isVoter(config, granted.id)) return { kind: 'exists', member: granted };
    if (memberList.isRemoved(id)) return refused('removed', 'this member was removed from the cluster');
    return refused('member-not-found', `no member has the id ${memberIdText(id)}`);
  }

  if (view.isActive(id) && !view.isUnreachable(id)) {
    return refused('member-exists', `${present.name} is running from another data directory`);
  }
  if (store.alarms().some(({ alarm }) => alarm === 'corrupt')) {
    return refused('unhealthy', "the alarm CORRUPT is on, so the other members' data cannot be trusted either");
  }

  // A learner without an instance id has never started, and may never do so.
  const returning = config.learners
    .map((learner) => memberList.get(learner))
    .find((member) => member?.id !== id && member?.promoteWhenCaughtUp === true && member.instance !== '');
  if (returning !== undefined) {
    return refused('busy', `members are repaired one at a time, and ${returning.name} has not caught up yet`);
  }

  // With two voters the change could not commit. It would stay in the leader's log, and remove the member if it ever
  // returned with its old files.
  if (isVoter(config, id) && config.voters.length === 2) {
    return refused(
      'configuration-refused',
      'cannot replace this member: a cluster of two voters has no majority without it',
    );
  }

  const promoteWhenCaughtUp = isVoter(config, id) || present.promoteWhenCaughtUp;
  return planJoining(view, { ...present, id: newId, instance, promoteWhenCaughtUp }, id);
}

function refused(code: Failure['code'], message: string): AddPlan {
  return { kind: 'refused', failure: failure(code, 'rejected', message), transient: false };
}
