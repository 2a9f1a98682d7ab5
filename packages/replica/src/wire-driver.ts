/**
 * Connects a Driver to its network, backup and reports. The product, the simulator and the tests all use this file, so
 * that a simulation cannot test wiring that the product lacks.
 */

import type { NetworkInput } from '@quorate/io';
import type { MemberId } from '@quorate/raft';
import { type HistoryChecker, type ReportFrameKind, reportFrameKind } from '@quorate/transport/wire';
import type { RecoveredState } from './boot/recovery.js';
import type { ReplicaOptions } from './common/options.js';
import { Driver, type DriverDependencies, type DriverIo } from './driver.js';

export interface DriverHost extends DriverDependencies {
  /** Returns the member's continuous backup, which is created after the driver. */
  backup?(): { leaderChanged(leader: MemberId): void; receive(from: MemberId, frame: Uint8Array): void } | undefined;
  receiveReport?(from: MemberId, kind: ReportFrameKind, frame: Uint8Array): void;
}

/** Creates a driver, and the input with which the caller must start `io.network`. */
export function wireDriver(
  options: ReplicaOptions,
  io: DriverIo,
  recovered: RecoveredState,
  host: DriverHost,
): { readonly driver: Driver; readonly input: Required<NetworkInput> } {
  const leaderChanged = (leader: MemberId): void => {
    host.backup?.()?.leaderChanged(leader);
    host.leaderChanged?.(leader);
  };
  const driver = new Driver(options, io, recovered, { ...host, leaderChanged });

  const input: Required<NetworkInput> = {
    frame: (from, channel, frame) => {
      const kind = reportFrameKind(frame);
      if (kind === undefined) driver.frame(from, channel, frame);
      else if (kind === 'backup-progress') host.backup?.()?.receive(from, frame);
      else host.receiveReport?.(from, kind, frame);
    },
    // These methods are bound, because TypeScript accepts a wrapper that omits a parameter.
    unreachable: driver.unreachable.bind(driver),
    reached: driver.reached.bind(driver),
    gone: driver.gone.bind(driver),
    introduced: driver.introduced.bind(driver),
    refused: driver.refused.bind(driver),
  };
  return { driver, input };
}

/** Returns the options with which a network refuses peers. The network is created before its driver. */
export function peerChecks(driver: () => Driver): { isRemoved(id: MemberId): boolean; history(): HistoryChecker } {
  return {
    isRemoved: (id) => driver().replica.state.memberList.isRemoved(id),
    history: () => driver().replica.directoryIds,
  };
}
