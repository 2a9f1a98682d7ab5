/** Shows when a schedule or a repeat runs. */
import type { ComponentChildren, VNode } from 'preact';
import { timeStyle } from '../../common/preferences.js';
import { KeyText } from '../../kit/index.js';
import { describeCron } from './pattern.js';

interface Plan {
  readonly pattern?: string | undefined;
  readonly timeZone?: string | undefined;
}

/** The pattern's times are in the plan's zone, and Next run is not, so both say which zone they mean. */
export function nextRunTitle(): string {
  return timeStyle.value === 'local' ? 'Next run, your time' : 'Next run';
}

function timeIn(timeZone: string | undefined, atMs: number): string | undefined {
  try {
    // Swedish dates have the form of formatTime().
    return `${new Date(atMs).toLocaleString('sv', { timeZone })} in ${timeZone}`;
  } catch {
    // The browser may lack a zone that the member knows.
    return undefined;
  }
}

export function When({ plan: { pattern, timeZone } }: { readonly plan: Plan }): VNode {
  if (pattern === undefined) return <span class="muted">–</span>;
  return (
    <span class="work-line schedule-when" title={pattern}>
      <span>{describeCron(pattern)}</span> <span class="muted">{timeZone}</span>
    </span>
  );
}

/** Returns the lines of a panel. `nextRun` shows the time `nextAt` in the user's style. */
export function factsOfPlan(
  { pattern, timeZone }: Plan,
  nextAt: number | undefined,
  nextRun: VNode,
): Record<string, ComponentChildren> {
  return {
    When: pattern && describeCron(pattern),
    Pattern: pattern && <KeyText value={pattern} wrap />,
    'Time zone': timeZone,
    [nextRunTitle()]: nextAt !== undefined && (
      <>
        {nextRun}
        <p class="muted">{timeIn(timeZone, nextAt)}</p>
      </>
    ),
  };
}
