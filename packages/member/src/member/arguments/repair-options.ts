/** The options of open() for a member's repair, and for the check of its files. */
import type { FieldChecks } from '@quorate/store/arguments';
import { checks } from '@quorate/store/arguments';

export interface RepairTuning {
  /**
   * Whether a member of a cluster repairs itself if it differs from the majority, or finds its files damaged at a
   * start. It then sets its files aside and gets the data from the other members, at most once a day. Default true;
   * otherwise the member stops.
   */
  readonly repair: boolean;
  /**
   * Milliseconds between two checks of the member's own files, up to 21 days. The member replaces a damaged file with a
   * new snapshot. Default one day; 0 turns the checks off. A removed, emptied or replaced file is always noticed within
   * seconds.
   */
  readonly fileCheckMs: number;
  /**
   * Whether a member whose state differs from the majority's stops, and is repaired by the next open(). A server
   * reopens its listeners with the member. @internal
   */
  readonly stopsForRepair: boolean;
}

const DAY_MS = 24 * 3_600_000;

export const REPAIR_DEFAULTS: RepairTuning = { repair: true, fileCheckMs: DAY_MS, stopsForRepair: false };

export const REPAIR_OPTIONS: FieldChecks<Partial<RepairTuning>> = {
  repair: checks.optional(checks.flag),
  fileCheckMs: checks.optional(checks.integer(0, 21 * DAY_MS)),
  stopsForRepair: checks.optional(checks.flag),
};
