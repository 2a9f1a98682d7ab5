/**
 * Keeps a copy of a running member's data directory from starting. The copy would dial the addresses in its log, and
 * the cluster would take it for the member after a move. The network refuses the copies that this check misses.
 */
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type BootResult, decodePeerView } from '@quorate/core';
import { nodePlatform } from '@quorate/io/node';
import { queryPeer, type Transport } from '@quorate/transport/tcp';
import { QuorateError } from '../interface/api.js';

/** Holds the original's address. Without this file, a supervisor would restart the copy until the original is down. */
const COPY_FILE = 'copy-of';
/**
 * Milliseconds to wait for the original. A member that has kept its address is rarely a copy, and must start quickly.
 */
const TIMEOUT_MS = { moved: 6_000, unmoved: 250 };
/** Milliseconds to wait for a connection. A stalled original accepts one, and a machine that is gone does not. */
const CONNECT_MS = 1_000;
const COPY_ADVICE =
  "For staging, restore a backup instead, and start it without the original's backup URL and join addresses " +
  '("Make a copy for staging" in docs/operating/restoring.md). ' +
  'To move the member, delete this copy, stop the original, and then copy its directory';
const TAKEOVER_ADVICE =
  "If this data directory is on that member's own volume, end that process, and start this one again. " +
  'If it is a copy, delete it, because it may lack acknowledged writes';

interface StartingMember {
  readonly dir: string;
  readonly listen: string | undefined;
  readonly peerAddress: string;
  readonly transport: Transport;
}

/** Rejects if this member already runs at the address in its log. Call it before the member listens for peers. */
export async function refuseCopy({ identity, recovered }: BootResult, member: StartingMember): Promise<void> {
  const { dir, listen, peerAddress, transport } = member;
  const { directory } = recovered.state;
  const file = join(dir, COPY_FILE);
  const listed = directory.get(identity.memberId)?.peerAddress;
  // A sole member dials nobody, so its copy is a store of its own. That includes a start with `forceNewCluster`.
  if (directory.list().length <= 1) return rmSync(file, { force: true });
  if (!listed || listen === undefined || listen === listed) return;

  const refusal = (original: string, advice = ''): Error => {
    const finding = `this data directory is a copy: member ${identity.name} was found running at ${original}`;
    return new QuorateError('data-folder', 'rejected', `${finding}. ${COPY_ADVICE}${advice}`);
  };
  if (!existsSync(file)) {
    if (transport.schemes !== undefined) transport.schemes.currentMembers = () => directory.list();
    const timeoutMs = peerAddress === listed ? TIMEOUT_MS.unmoved : TIMEOUT_MS.moved;
    const view = await queryPeer(nodePlatform, listed, 0, timeoutMs, undefined, transport, CONNECT_MS)
      .then(decodePeerView)
      .catch(() => undefined);
    if (view?.isMember !== true || view.clusterId !== identity.clusterId || view.memberId !== identity.memberId) return;

    // This process may have taken over the original's network volume, and a marker would bar the only directory.
    if (view.mayHaveLostDirectory === true) {
      const finding = `member ${identity.name} is still running at ${listed}, where its disk hangs`;
      throw new QuorateError('data-folder', 'rejected', `${finding}. ${TAKEOVER_ADVICE}`);
    }
    if (peerAddress === listed) throw refusal(listed);
    writeFileSync(file, listed);
  }
  throw refusal(readFileSync(file, 'utf8'), `. The marker file ${file} prevents this copy from starting`);
}
