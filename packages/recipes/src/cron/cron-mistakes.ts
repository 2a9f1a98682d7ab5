/** Finds the patterns and zones that the cron library accepts, but that would not run as they read. */

/** Abbreviations that Node.js accepts, although each stands for several zones. Its `BST` is Bangladesh's. */
const AMBIGUOUS_ZONE = /^(?:ACT|ART|AST|BST|CST|ECT|IST|NST|SST)$/i;

/** Returns the rest of a sentence about a schedule or a repeat, if its pattern or its zone is a known mistake. */
export function mistakeInTimes(pattern: string, timeZone: string): string | undefined {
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
