/** The manual's procedures in which one step could destroy what an earlier step has failed to save or to check. */
import { Page } from '../common/example-cluster.js';
import type { WORLDS } from './machine.js';

export interface Procedure {
  /** The situation in worlds.sh in which the reader begins. */
  readonly world: (typeof WORLDS)[number] | 'differing';
  readonly blocks: readonly string[];
  /** The lines with which the reader has begun the shell. */
  readonly functions?: string;
  /** The commands that must all succeed before `danger` may. */
  readonly safeguards: readonly RegExp[];
  /** The commands that destroy something. For an object of Kubernetes, shell.sh reports `deleted KIND/NAME`. */
  readonly danger: RegExp;
  /** Whether the reader is meant to repeat the blocks, each of which then saves the data again. */
  readonly mayRepeat?: true;
}

function steps(page: string, heading: string, numbers: readonly number[], system?: 'systemd'): readonly string[] {
  return numbers.map((step) => new Page(page).commands(heading, step, system));
}

/** The emergencies have each of these for the example cluster, and for systemd. */
function emergencies(system?: 'systemd'): (readonly [string, Procedure])[] {
  const procedures: Record<string, Procedure> = {
    'forcing a member': {
      world: 'survivor',
      blocks: steps('emergencies/lost-majority', 'Force one member', [2], system),
      safeguards: [/^quorate status/, /^cp /, /--offline/],
      danger: /^kill \d|--force-new-cluster|^systemctl restart/,
    },
    'deleting the files of a repair': {
      world: 'running',
      blocks: steps('emergencies/member-differs', 'After a repair', [1, 4], system),
      safeguards: [/^quorate check/, /^mv /],
      danger: /^rm /,
    },
    'restarting a member that differs': {
      world: 'running',
      blocks: steps('emergencies/member-differs', 'The alarm CORRUPT', [1, 2], system),
      safeguards: [/save .* node\d\.\d+\.db$/],
      danger: /^kill \d|^systemctl restart/,
      mayRepeat: true,
    },
    'ending the alarm CORRUPT': {
      world: 'differing',
      blocks: [
        ...steps('emergencies/member-differs', 'The alarm CORRUPT', [1], system),
        ...steps('emergencies/member-differs', 'The alarm CORRUPT', [4]),
      ],
      safeguards: [/^quorate snapshot save/, /^quorate check/],
      danger: /^quorate disarm/,
    },
    'ending a second cluster': {
      world: 'running',
      blocks: steps('emergencies/second-cluster', 'Keep one cluster', [2, 4], system),
      safeguards: [/^quorate snapshot save/],
      danger: /^kill \d|^systemctl stop|^mv /,
    },
  };
  return Object.entries(procedures).map(([title, one]) => [system ? `${title} with ${system}` : title, one]);
}

function move(heading: string, numbers: readonly number[]): Procedure {
  return {
    world: 'lost',
    functions: new Page('moving-from-etcd').commands('Before you start'),
    blocks: steps('moving-from-etcd', heading, numbers),
    safeguards: [/^etcdctl get \/ /, /^etcdctl snapshot save/, /^quorate snapshot restore/],
    danger: /^systemctl stop|^mv \S+\/etcd\.yaml|^mv .*\.before-quorate$/,
  };
}

export const PROCEDURES: ReadonlyMap<string, Procedure> = new Map<string, Procedure>([
  [
    'making room',
    {
      world: 'running',
      blocks: steps('emergencies/full-quota', 'Make room', [0]),
      safeguards: [/^quorate export/],
      danger: /^quorate (?:del|compact)/,
    },
  ],
  ...emergencies(),
  ...emergencies('systemd'),
  [
    'restoring a file in Kubernetes',
    {
      world: 'running',
      blocks: steps('restoring', 'Restore a backup file in Kubernetes', [1, 2, 3, 4, 5]),
      safeguards: [/Retain/, /snapshot save/, /snapshot status/, /replicaCount=0/],
      danger: /^deleted pvc/,
    },
  ],
  [
    'restoring a file in Kubernetes without a survivor',
    {
      world: 'survivor',
      functions: 'SURVIVOR=none',
      blocks: steps('restoring', 'Restore a backup file in Kubernetes', [2, 3, 4, 5]),
      safeguards: [/availableReplicas/, /create -f -/, /restore\.yaml/, /Succeeded/],
      danger: /^deleted pvc\/data-quorate-[12]/,
    },
  ],
  [
    'forcing a pod',
    {
      world: 'survivor',
      blocks: steps('restoring', 'Force the survivor', [1, 2, 4, 5]),
      safeguards: [/availableReplicas/, / exec /, /^tar -tf/, /get pvc\//],
      danger: /^deleted |--force-new-cluster/,
    },
  ],
  [
    'forcing a pod whose image has no tar',
    {
      world: 'survivor',
      blocks: [
        ...steps('restoring', 'Force a pod whose image has no tar', [0]),
        ...steps('restoring', 'Force the survivor', [4, 5]),
      ],
      safeguards: [/persistentVolumeClaimName/, /readyToUse/, /availableReplicas/, /get pvc\//],
      danger: /^deleted |--force-new-cluster/,
    },
  ],
  ['the move from etcd', move('One etcd, or a cluster', [2, 3, 4, 5, 6])],
  ['the move under kubeadm', move('kubeadm', [2, 3, 4, 5, 6, 7])],
]);
