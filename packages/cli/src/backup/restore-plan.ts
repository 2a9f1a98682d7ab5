/**
 * Derives the restored cluster's configuration from the same flags that `etcdctl snapshot restore` takes. The operator
 * runs the command once per member, with that member's name and the same backup file. Every run computes the same
 * cluster id and member ids.
 *
 * A cluster of one member has nobody to agree with, so each of its restores generates random ids.
 */

import { randomUUID } from 'node:crypto';
import { messageOf } from '@quorate/common/message-of';
import { type RestoredMember, type SnapshotSummary, type StaticMember, staticIds } from '@quorate/member';
import { restoredToken, type StaticIds } from '@quorate/member/starting';
import { parseInitialCluster } from '@quorate/server/config';
import { CliFailure, EXIT } from '../common/io.js';

export interface RestoreFlags {
  readonly name: string;
  /** Value of --initial-cluster. Defaults to a single-member cluster at `initialAdvertisePeerUrls`. */
  readonly initialCluster: string | undefined;
  readonly initialClusterToken: string;
  /** This member's peer URLs. Defaults to its URLs in `initialCluster`. */
  readonly initialAdvertisePeerUrls: string | undefined;
  readonly bumpRevision?: number | undefined;
  readonly markCompacted: boolean;
}

export interface RestoredClusterPlan {
  readonly clusterId: number;
  readonly name: string;
  readonly members: readonly RestoredMember[];
  readonly bumpRevision?: number | undefined;
}

/** Cluster id, member id and log position recorded in a backup. */
export type SavedPosition = Pick<SnapshotSummary, 'clusterId' | 'memberId' | 'index' | 'term'>;

const PEER_URL_DEFAULT = 'http://localhost:2380';

/** Plans the restore. Throws a CliFailure with EXIT.usage if the flags are invalid. */
export function planRestore(flags: RestoreFlags, saved: SavedPosition): RestoredClusterPlan {
  const { name, bumpRevision = 0, markCompacted } = flags;
  if (bumpRevision > 0 !== markCompacted) {
    throw usageError(
      '--bump-revision and --mark-compacted must be used together: skipped revisions must be marked as compacted',
    );
  }

  const advertised = flags.initialAdvertisePeerUrls ?? PEER_URL_DEFAULT;
  const list =
    flags.initialCluster ??
    advertised
      .split(',')
      .map((url) => `${name}=${url}`)
      .join(',');
  const members = parseInitialCluster(list);
  if (typeof members === 'string') throw usageError(members);

  const own = members.find((member) => member.name === name);
  if (own === undefined) throw usageError(`--initial-cluster does not include member "${name}" (--name)`);
  const urls = flags.initialAdvertisePeerUrls
    ?.split(',')
    .map((url) => url.trim().replace(/\/$/, ''))
    .toSorted();
  if (urls !== undefined && urls.join() !== own.peerUrls.toSorted().join()) {
    throw usageError(
      `--initial-cluster has ${own.peerUrls.join(',')} for "${name}", but --initial-advertise-peer-urls is ${urls.join(',')}`,
    );
  }

  const token = members.length === 1 ? randomUUID() : flags.initialClusterToken;
  const ids = idsOf(restoredToken(token, { ...saved, bumpRevision }), members);
  return {
    clusterId: ids.clusterId,
    name,
    bumpRevision: flags.bumpRevision,
    members: ids.members.map(({ id, name: memberName, peerUrls }) => ({
      id,
      name: memberName,
      peerUrls,
      peerAddress: new URL(peerUrls[0] ?? '').host,
    })),
  };
}

function idsOf(token: string, members: readonly StaticMember[]): StaticIds {
  try {
    return staticIds({ token, members });
  } catch (error) {
    throw usageError(messageOf(error));
  }
}

function usageError(message: string): CliFailure {
  return new CliFailure(EXIT.usage, message);
}
