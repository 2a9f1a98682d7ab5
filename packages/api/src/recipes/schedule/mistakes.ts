/** Refuses schedules that the cron library accepts, but that would not run as they read. */
import { invalid } from '../../common/errors.js';
import type { BasicStore } from '../../store/basic-store.js';

/** Abbreviations that Node.js accepts, although each stands for several zones. Its `BST` is Bangladesh's. */
const AMBIGUOUS_ZONE = /^(?:ACT|ART|AST|BST|CST|ECT|IST|NST|SST)$/i;

export function refuseMistakes(store: BasicStore, name: string, pattern: string, timeZone: string): void {
  const mistake = mistakeOf(store, name, pattern, timeZone);
  if (mistake !== undefined) throw invalid(`the schedule ${JSON.stringify(name)} ${mistake}`);
}

function mistakeOf(store: BasicStore, name: string, pattern: string, timeZone: string): string | undefined {
  if (store.scheduleNames.has(name)) {
    return (
      'is already running in this process, and each run would call only one of its functions: ' +
      "give each function its own name, or abort the earlier call's signal first"
    );
  }
  if (endsWithYear(pattern)) {
    return (
      'has "?" as its hour or month, but a pattern of six fields begins with the second and, unlike in AWS, has no year: ' +
      'drop the year, and write weekdays as names, such as MON'
    );
  }
  if (timeZone === '' || AMBIGUOUS_ZONE.test(timeZone)) {
    return `has the ambiguous timeZone "${timeZone}": write a name such as Europe/London, or omit the option for UTC`;
  }
  return undefined;
}

/** Amazon requires `?` in one of its two day fields, which are the third and the fifth of six. */
function endsWithYear(pattern: string): boolean {
  const fields = pattern.trim().split(/\s+/);
  return fields.length === 6 && (fields[2] === '?' || fields[4] === '?');
}
