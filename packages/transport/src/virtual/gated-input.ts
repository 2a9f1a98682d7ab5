/** Lets a simulation delay or drop the network input of a process that is paused or has ended. */
import type { NetworkInput } from '@quorate/io';

export function gatedInput(input: Required<NetworkInput>, enter: (run: () => void) => void): Required<NetworkInput> {
  return {
    frame: (from, channel, frame) => enter(input.frame.bind(input, from, channel, frame.slice())),
    unreachable: (...all) => enter(() => input.unreachable(...all)),
    reached: (...all) => enter(() => input.reached(...all)),
    gone: (...all) => enter(() => input.gone(...all)),
    introduced: (...all) => enter(() => input.introduced(...all)),
    refused: (...all) => enter(() => input.refused(...all)),
  };
}
