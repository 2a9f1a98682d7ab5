/** Wraps a member's network so that the simulation can crash the member just before it sends a frame. */

import type { Network } from '@quorate/io';
import type { MemoryEndpoint } from '@quorate/transport/virtual';
import type { Incarnation } from '../incarnation.js';

/** `crashes` is called before each send. If it returns true, the process has ended and the frame is dropped. */
export function gatedNetwork(incarnation: Incarnation, endpoint: MemoryEndpoint, crashes: () => boolean): Network {
  return {
    setPeers: (all) => {
      if (!incarnation.hasEnded) endpoint.setPeers(all);
    },
    send: (to, channel, chunks) => {
      if (!crashes()) endpoint.send(to, channel, chunks);
    },
    flush: () => {
      if (!incarnation.hasEnded) endpoint.flush();
    },
  };
}
